// Generated from the OpenAPI document by `clients/check.sh --generate KASSA`. Do not edit.

import { sendRows } from "../bulk.js";
import { path } from "../encoding.js";
import { List } from "../lists.js";
import { optionsOf, queryOf, type RequestOptions, writeOptions } from "../options.js";
import type { BulkResult } from "../results.js";
import { Transport } from "../transport.js";
import type * as types from "./types.js";

export class Operations extends Transport {
  /** List customers. */
  listCustomers(query?: types.ListCustomersQuery, options?: RequestOptions): List<types.Customer> {
    return new List(this, "/v1/customers", queryOf(query, "limit cursor id", options), optionsOf(options));
  }

  /** Open or adjust any number of customers. Each is done or refused by itself. */
  putCustomers(
    rows: readonly types.CustomerRow[],
    options?: RequestOptions,
  ): Promise<BulkResult<types.Customer, types.RefusedCustomer>>;
  async putCustomers(
    rows: readonly types.CustomerRow[],
    ...options: unknown[]
  ): Promise<BulkResult<types.Customer, types.RefusedCustomer>> {
    return sendRows(this, "/v1/customers", "rows", rows, writeOptions({}, "adjustment", ...options));
  }

  /** Show a customer. */
  getCustomer(customer: string, options?: RequestOptions): Promise<types.Customer>;
  async getCustomer(customer: string, ...options: unknown[]): Promise<types.Customer> {
    return this.request("GET", path`/v1/customers/${customer}`, optionsOf(...options));
  }

  /** Open a customer, unless there is one with this id. */
  putCustomer(customer: string, options?: RequestOptions): Promise<types.Customer>;
  async putCustomer(customer: string, ...options: unknown[]): Promise<types.Customer> {
    return this.request("PUT", path`/v1/customers/${customer}`, writeOptions({}, "adjustment if_version", ...options));
  }

  /** Show an adjustment of a wallet. */
  getWalletAdjustment(customer: string, id: string, options?: RequestOptions): Promise<types.Entry>;
  async getWalletAdjustment(customer: string, id: string, ...options: unknown[]): Promise<types.Entry> {
    return this.request("GET", path`/v1/customers/${customer}/adjustments/${id}`, optionsOf(...options));
  }

  /** Add money to a wallet, or take some. */
  async adjustWallet(
    customer: string,
    id: string,
    body: types.WalletAdjustment,
    options?: RequestOptions,
  ): Promise<types.Entry> {
    return this.request("PUT", path`/v1/customers/${customer}/adjustments/${id}`, {
      ...writeOptions(body, "currency", options),
      body,
    });
  }

  /** List a customer's entries, newest first. */
  listCustomerEntries(
    customer: string,
    query?: types.ListCustomerEntriesQuery,
    options?: RequestOptions,
  ): List<types.Entry> {
    return new List(
      this,
      path`/v1/customers/${customer}/entries`,
      queryOf(query, "limit cursor", options),
      optionsOf(options),
    );
  }

  /** List a customer's orders, newest first. */
  listOrders(customer: string, query?: types.ListOrdersQuery, options?: RequestOptions): List<types.Order> {
    return new List(
      this,
      path`/v1/customers/${customer}/orders`,
      queryOf(query, "limit cursor", options),
      optionsOf(options),
    );
  }

  /** Show an order. */
  getOrder(customer: string, id: string, options?: RequestOptions): Promise<types.Order>;
  async getOrder(customer: string, id: string, ...options: unknown[]): Promise<types.Order> {
    return this.request("GET", path`/v1/customers/${customer}/orders/${id}`, optionsOf(...options));
  }

  /** Make a purchase. A repeat shows the order as it is now. */
  async placeOrder(customer: string, id: string, body: types.Purchase, options?: RequestOptions): Promise<types.Order> {
    return this.request("PUT", path`/v1/customers/${customer}/orders/${id}`, {
      ...writeOptions(
        body,
        "currency discount due_at expected_total hold_seconds metadata reference replaces ship tax_included tax_region wallet_amount",
        options,
      ),
      body,
    });
  }

  /**
   * Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the
   * provider.
   */
  async captureOrder(
    customer: string,
    id: string,
    body?: types.Capture,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/customers/${customer}/orders/${id}/capture`, {
      ...writeOptions(body, "reference", options),
      body,
    });
  }

  /** Move the end of a hold to a later time. */
  async extendOrder(
    customer: string,
    id: string,
    body: types.Extension,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/customers/${customer}/orders/${id}/extend`, {
      ...writeOptions(body, "", options),
      body,
    });
  }

  /** Record money that has moved for an order, such as the transfer for an invoice, or a chargeback. */
  async recordPayment(
    customer: string,
    id: string,
    payment: string,
    body: types.NewPayment,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/customers/${customer}/orders/${id}/payments/${payment}`, {
      ...writeOptions(body, "if_version reference", options),
      body,
    });
  }

  /** Refund lines or an amount, or cancel units that have not been shipped. What the customer owes is offset first. */
  async refundOrder(
    customer: string,
    id: string,
    refund: string,
    body: types.NewRefund,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/customers/${customer}/orders/${id}/refunds/${refund}`, {
      ...writeOptions(body, "amount if_version lines reference settled tax taxes to unshipped", options),
      body,
    });
  }

  /**
   * Record that the provider has not paid a refund's `external_amount`, and never will. The shop then owes that
   * money.
   */
  async failRefund(
    customer: string,
    id: string,
    refund: string,
    body: types.NewFailure,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/customers/${customer}/orders/${id}/refunds/${refund}/fail`, {
      ...writeOptions(body, "if_version", options),
      body,
    });
  }

  /**
   * Take back the money of a refund that was entered by mistake, or of a write-off whose money has come. This
   * recalls nothing from the provider.
   */
  async voidRefund(
    customer: string,
    id: string,
    refund: string,
    body: types.NewVoid,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/customers/${customer}/orders/${id}/refunds/${refund}/void`, {
      ...writeOptions(body, "if_version", options),
      body,
    });
  }

  /** End a hold, and make sure that the order is never paid. */
  releaseOrder(customer: string, id: string, options?: RequestOptions): Promise<types.Order>;
  async releaseOrder(customer: string, id: string, ...options: unknown[]): Promise<types.Order> {
    return this.request(
      "POST",
      path`/v1/customers/${customer}/orders/${id}/release`,
      writeOptions({}, "adjustment if_version", ...options),
    );
  }

  /** Ship committed units. */
  async shipOrder(
    customer: string,
    id: string,
    shipment: string,
    body?: types.NewShipment,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/customers/${customer}/orders/${id}/shipments/${shipment}`, {
      ...writeOptions(body, "if_version lines reference", options),
      body,
    });
  }

  /** Give a tracking number to a shipment that has none. */
  async trackShipment(
    customer: string,
    id: string,
    shipment: string,
    body: types.Tracking,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/customers/${customer}/orders/${id}/shipments/${shipment}/reference`, {
      ...writeOptions(body, "", options),
      body,
    });
  }

  /** Take back a shipment whose parcel never left. */
  async voidShipment(
    customer: string,
    id: string,
    shipment: string,
    body: types.NewVoid,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/customers/${customer}/orders/${id}/shipments/${shipment}/void`, {
      ...writeOptions(body, "if_version", options),
      body,
    });
  }

  /** Follow every change of all accounts. */
  listEvents(query?: types.ListEventsQuery, options?: RequestOptions): List<types.Event> {
    return new List(this, "/v1/events", queryOf(query, "limit cursor from part type", options), optionsOf(options));
  }

  /** List items. */
  listItems(query?: types.ListItemsQuery, options?: RequestOptions): List<types.Item> {
    return new List(this, "/v1/items", queryOf(query, "limit cursor id available_below", options), optionsOf(options));
  }

  /** Create or change any number of items. Each is done or refused by itself. */
  putItems(
    rows: readonly types.ItemRow[],
    options?: RequestOptions,
  ): Promise<BulkResult<types.Item, types.RefusedItem>>;
  async putItems(
    rows: readonly types.ItemRow[],
    ...options: unknown[]
  ): Promise<BulkResult<types.Item, types.RefusedItem>> {
    return sendRows(
      this,
      "/v1/items",
      "rows",
      rows,
      writeOptions({}, "adjustment for_sale if_version locations name price prices", ...options),
    );
  }

  /** Show an item. */
  getItem(sku: string, options?: RequestOptions): Promise<types.Item>;
  async getItem(sku: string, ...options: unknown[]): Promise<types.Item> {
    return this.request("GET", path`/v1/items/${sku}`, optionsOf(...options));
  }

  /** Create an item, or set its name, its prices, its locations and whether it is for sale. */
  async putItem(sku: string, body?: types.ItemSettings, options?: RequestOptions): Promise<types.Item> {
    return this.request("PUT", path`/v1/items/${sku}`, {
      ...writeOptions(body, "for_sale if_version locations name price prices", options),
      body,
    });
  }

  /** Show an adjustment of stock. */
  getStockAdjustment(sku: string, id: string, options?: RequestOptions): Promise<types.Entry>;
  async getStockAdjustment(sku: string, id: string, ...options: unknown[]): Promise<types.Entry> {
    return this.request("GET", path`/v1/items/${sku}/adjustments/${id}`, optionsOf(...options));
  }

  /** Add, take, count or transfer units. */
  async adjustStock(
    sku: string,
    id: string,
    body: types.StockAdjustment,
    options?: RequestOptions,
  ): Promise<types.Entry> {
    return this.request("PUT", path`/v1/items/${sku}/adjustments/${id}`, {
      ...writeOptions(body, "count delta from if_version location", options),
      body,
    });
  }

  /** List an item's entries, newest first. */
  listItemEntries(sku: string, query?: types.ListItemEntriesQuery, options?: RequestOptions): List<types.Entry> {
    return new List(
      this,
      path`/v1/items/${sku}/entries`,
      queryOf(query, "limit cursor location", options),
      optionsOf(options),
    );
  }

  /** Find orders of all customers, by default newest first. */
  findOrders(query?: types.FindOrdersQuery, options?: RequestOptions): List<types.Order> {
    return new List(
      this,
      "/v1/orders",
      queryOf(query, "limit cursor id reference state fulfilment from to sku order outstanding", options),
      optionsOf(options),
    );
  }

  /** Make any number of purchases. Each is done or refused by itself. */
  placeOrders(
    orders: readonly types.PurchaseRow[],
    options?: RequestOptions,
  ): Promise<BulkResult<types.Order, types.RefusedPurchase>>;
  async placeOrders(
    orders: readonly types.PurchaseRow[],
    ...options: unknown[]
  ): Promise<BulkResult<types.Order, types.RefusedPurchase>> {
    return sendRows(
      this,
      "/v1/orders",
      "orders",
      orders,
      writeOptions(
        {},
        "currency discount due_at expected_total hold_seconds metadata reference replaces ship tax_included tax_region wallet_amount",
        ...options,
      ),
    );
  }

  /** Show an order. */
  getOrderByRef(ref: string, options?: RequestOptions): Promise<types.Order>;
  async getOrderByRef(ref: string, ...options: unknown[]): Promise<types.Order> {
    return this.request("GET", path`/v1/orders/${ref}`, optionsOf(...options));
  }

  /**
   * Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the
   * provider.
   */
  async captureOrderByRef(ref: string, body?: types.Capture, options?: RequestOptions): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/capture`, { ...writeOptions(body, "reference", options), body });
  }

  /** Move the end of a hold to a later time. */
  async extendOrderByRef(ref: string, body: types.Extension, options?: RequestOptions): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/extend`, { ...writeOptions(body, "", options), body });
  }

  /** Record money that has moved for an order, such as the transfer for an invoice, or a chargeback. */
  async recordPaymentByRef(
    ref: string,
    payment: string,
    body: types.NewPayment,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/orders/${ref}/payments/${payment}`, {
      ...writeOptions(body, "if_version reference", options),
      body,
    });
  }

  /** Refund lines or an amount, or cancel units that have not been shipped. What the customer owes is offset first. */
  async refundOrderByRef(
    ref: string,
    refund: string,
    body: types.NewRefund,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/orders/${ref}/refunds/${refund}`, {
      ...writeOptions(body, "amount if_version lines reference settled tax taxes to unshipped", options),
      body,
    });
  }

  /**
   * Record that the provider has not paid a refund's `external_amount`, and never will. The shop then owes that
   * money.
   */
  async failRefundByRef(
    ref: string,
    refund: string,
    body: types.NewFailure,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/refunds/${refund}/fail`, {
      ...writeOptions(body, "if_version", options),
      body,
    });
  }

  /**
   * Take back the money of a refund that was entered by mistake, or of a write-off whose money has come. This
   * recalls nothing from the provider.
   */
  async voidRefundByRef(
    ref: string,
    refund: string,
    body: types.NewVoid,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/refunds/${refund}/void`, {
      ...writeOptions(body, "if_version", options),
      body,
    });
  }

  /** End a hold, and make sure that the order is never paid. */
  releaseOrderByRef(ref: string, options?: RequestOptions): Promise<types.Order>;
  async releaseOrderByRef(ref: string, ...options: unknown[]): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/release`, writeOptions({}, "adjustment if_version", ...options));
  }

  /** Ship committed units. */
  async shipOrderByRef(
    ref: string,
    shipment: string,
    body?: types.NewShipment,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/orders/${ref}/shipments/${shipment}`, {
      ...writeOptions(body, "if_version lines reference", options),
      body,
    });
  }

  /** Give a tracking number to a shipment that has none. */
  async trackShipmentByRef(
    ref: string,
    shipment: string,
    body: types.Tracking,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("PUT", path`/v1/orders/${ref}/shipments/${shipment}/reference`, {
      ...writeOptions(body, "", options),
      body,
    });
  }

  /** Take back a shipment whose parcel never left. */
  async voidShipmentByRef(
    ref: string,
    shipment: string,
    body: types.NewVoid,
    options?: RequestOptions,
  ): Promise<types.Order> {
    return this.request("POST", path`/v1/orders/${ref}/shipments/${shipment}/void`, {
      ...writeOptions(body, "if_version", options),
      body,
    });
  }

  /** Sum sales and refunds by day and currency. */
  async reportSales(query?: types.ReportSalesQuery, options?: RequestOptions): Promise<types.SalesReport> {
    return this.request("GET", "/v1/reports/sales", {
      ...optionsOf(options),
      query: queryOf(query, "from to zone", options),
    });
  }
}
