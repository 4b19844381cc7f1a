//! The bearer token that a command shows to a cluster.

use kassa_terminal::fail::{self, Failure};
use std::fmt;

/// A token that fits into an HTTP header.
#[derive(Clone, PartialEq, Eq)]
pub struct Token(String);

impl Token {
    /// The environment variable in which users give their token.
    pub const VARIABLE: &str = "KASSA_TOKEN";

    /// # Errors
    /// If `secret` has a space, or a character that is not printable ASCII.
    pub fn new(secret: &str) -> Result<Self, Failure> {
        const NO_TOKEN: &str =
            "KASSA_TOKEN is no token: set it to the one word that `kassa token new` printed";
        let is_word = secret.bytes().all(|byte| byte.is_ascii_graphic());
        if is_word { Ok(Self(secret.to_owned())) } else { Err(fail::usage(NO_TOKEN)) }
    }

    /// The user's token, unless [`Self::VARIABLE`] is unset or empty.
    ///
    /// # Errors
    /// If the token contains a space, or a character that is not printable ASCII.
    pub fn from_env() -> Result<Option<Self>, Failure> {
        let value = std::env::var_os(Self::VARIABLE).filter(|value| !value.is_empty());
        value.map(|value| Self::new(value.to_string_lossy().trim())).transpose()
    }

    pub fn secret(&self) -> &str {
        &self.0
    }
}

/// Hides the secret.
impl fmt::Debug for Token {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Token")
    }
}
