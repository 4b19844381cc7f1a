"""Converts between kassa's decimal amounts and the whole minor units, such as cents, that payment providers count."""

import re
from decimal import Decimal
from fractions import Fraction

# The currencies of ISO 4217 that kassa accepts, by their number of decimals.
CURRENCIES = {
    0: "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF",
    2: """
        AED AFN ALL AMD AOA ARS AUD AWG AZN BAM BBD BDT BGN BMD BND BOB BOV BRL BSD BTN BWP BYN BZD CAD CDF CHE CHF
        CHW CNY COP COU CRC CUC CUP CVE CZK DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GTQ GYD HKD HNL
        HRK HTG HUF IDR ILS INR IRR JMD KES KGS KHR KPW KYD KZT LAK LBP LKR LRD LSL MAD MDL MGA MKD MMK MNT MOP MRU
        MUR MVR MWK MXN MXV MYR MZN NAD NGN NIO NOK NPR NZD PAB PEN PGK PHP PKR PLN QAR RON RSD RUB SAR SBD SCR SDG
        SEK SGD SHP SLE SLL SOS SRD SSP STN SVC SYP SZL THB TJS TMT TOP TRY TTD TWD TZS UAH USD USN UYU UZS VED VES
        WST XAD XCD XCG YER ZAR ZMW ZWG ZWL
    """,
    3: "BHD IQD JOD KWD LYD OMR TND",
    4: "CLF UYW",
}
DECIMALS = {code: decimals for decimals, codes in CURRENCIES.items() for code in codes.split()}


def to_minor_units(amount: Decimal | str, currency: str | None) -> int:
    """Converts 14.5 EUR to 1450. The minor unit is that of ISO 4217, from which a provider's unit may differ.

    Raises:
        ValueError: if the amount would have to be rounded, or the currency is unknown.
    """
    if not isinstance(amount, Decimal | str):
        raise TypeError(f"amount must be a str or a Decimal, but is {amount!r}")
    if not (amount.is_finite() if isinstance(amount, Decimal) else re.fullmatch(r"-?[0-9]+(\.[0-9]+)?", amount)):
        raise ValueError(f'amount must be a decimal such as "7.25", but is {amount!r}')
    # A Decimal's arithmetic would round to the precision of the caller's context.
    units: Fraction = Fraction(amount) * 10 ** _decimals_of(currency)
    if units.denominator != 1:
        raise ValueError(f"{amount} is no whole number of the minor unit of {currency}")
    return units.numerator


def from_minor_units(units: int, currency: str | None) -> Decimal:
    """Converts 1450 to 14.5 EUR."""
    if not isinstance(units, int) or isinstance(units, bool):
        raise TypeError(f"units must be an int, but is {units!r}")
    decimals = _decimals_of(currency)
    while decimals and units % 10 == 0:
        units, decimals = units // 10, decimals - 1
    return Decimal(f"{units}E-{decimals}")


def _decimals_of(currency: str | None) -> int:
    decimals = DECIMALS.get(currency.upper()) if isinstance(currency, str) else None
    if decimals is None:
        raise ValueError(f'currency must be a code of ISO 4217 with a minor unit, such as "EUR", but is {currency!r}')
    return decimals
