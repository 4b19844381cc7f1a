//! Who may call what: tokens, their rights, and the files that list them.
//!
//! A token is 256 random bits, so a fast hash protects it as well as a slow one would. Each token has a file with its hash and
//! its rights. `docs/internals/security.md` says what this defends against.

use super::problem::{Code, Problem};
use clap::ValueEnum;
use hyper::HeaderMap;
use hyper::header::AUTHORIZATION;
use kassa_contract::orders::Actor;
use kassa_contract::text::escape;
use parking_lot::RwLock;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, fs, io};
use subtle::ConstantTimeEq;
use tracing::{info, warn};

/// The extensions of token files, oldest first. A pod refuses to start if a token has an unknown right, but ignores files with
/// an unknown extension. So each new right brings a new extension.
pub const EXTENSIONS: &[&str] = &["token", "token2", "token3"];
const PREFIX: &str = "kassa_";
const READ_EVERY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Right {
    /// All routes for orders, stock and payment, except `batch_init`
    Shop,
    /// All that shop allows, and `batch_init`, which overwrites data
    Load,
    /// On the operators' port: status, metrics, the console, lookups and traces
    Read,
    /// All that read allows, and the commands replace, scale, forget and drain
    Operate,
    /// Only reads under /v1, for reports and readers of the feed
    View,
    /// All that view allows, shipments with their corrections, and adjustments of stock
    Warehouse,
}

impl Right {
    fn includes(self, other: Self) -> bool {
        self == other
            || matches!(
                (self, other),
                (Self::Load | Self::Shop, Self::Shop | Self::Warehouse | Self::View)
                    | (Self::Warehouse, Self::View)
                    | (Self::Operate, Self::Read)
            )
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().expect("no right is hidden").get_name())
    }
}

/// The content of a token's file: the token's rights and its hash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Grant {
    pub rights: Vec<Right>,
    #[serde(with = "hex")]
    pub sha256: [u8; 32],
}

impl Grant {
    /// Creates a random token. Returns the token and the grant to store for it.
    #[must_use]
    pub fn new(rights: Vec<Right>) -> (String, Self) {
        let token = format!("{PREFIX}{}", hex::encode(rand::random::<[u8; 32]>()));
        let sha256 = hash(&token);
        (token, Self { rights, sha256 })
    }

    /// The extension of this grant's file.
    #[must_use]
    pub fn extension(&self) -> &'static str {
        let generation = |right: &Right| match right {
            Right::Shop | Right::Load | Right::Read | Right::Operate => 0,
            Right::View => 1,
            Right::Warehouse => 2,
        };
        EXTENSIONS[self.rights.iter().map(generation).max().unwrap_or_default()]
    }
}

/// Whether `text` contains a token, and so must not be printed.
#[must_use]
pub fn has_token(text: &str) -> bool {
    text.split(PREFIX).skip(1).any(|rest| rest.bytes().take_while(u8::is_ascii_hexdigit).count() == 64)
}

fn hash(token: &str) -> [u8; 32] {
    digest(&SHA256, token.as_bytes()).as_ref().try_into().expect("SHA-256 has 32 bytes")
}

/// Splits a hash into four `u64` words. A constant-time comparison costs one call per element, so four words compare faster
/// than 32 bytes.
fn words(hash: &[u8; 32]) -> [u64; 4] {
    std::array::from_fn(|n| u64::from_le_bytes(hash.as_chunks().0[n]))
}

/// The grants in a directory of token files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grants {
    pub by_name: BTreeMap<String, Grant>,
    /// The last error from reading or parsing a file.
    pub problem: Option<String>,
    /// The names of tokens whose files exist but could not be read.
    unread: Vec<String>,
}

impl Grants {
    /// Reads all token files in `dir`. A file that is unreadable or malformed is skipped, and reported in `problem`.
    ///
    /// # Errors
    /// If the directory cannot be listed.
    pub fn read(dir: &Path) -> io::Result<Self> {
        let mut grants = Self::default();
        for entry in kassa_storage::junk_files::entries(dir)? {
            let file = entry.path();
            let is_token = file.extension().is_some_and(|it| EXTENSIONS.iter().any(|known| it == *known));
            let Some(name) = file.file_stem().filter(|_| is_token) else { continue };
            // Do not report the TOML parser's error. That error quotes the file, into which somebody may have pasted the token
            // itself.
            let why = match fs::read_to_string(&file).map(|text| toml::from_str(&text)) {
                Ok(Ok(grant)) => {
                    grants.by_name.insert(name.to_string_lossy().into_owned(), grant);
                    continue;
                }
                Ok(Err(_)) => {
                    "it must have `rights` and `sha256`, as `kassa token new` writes them".to_owned()
                }
                // The file was deleted after the directory was listed. That is how a token is revoked, so this is no error.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => {
                    grants.unread.push(name.to_string_lossy().into_owned());
                    error.to_string()
                }
            };
            grants.problem = Some(format!("{}: {why}", escape(&file.to_string_lossy())));
        }
        Ok(grants)
    }
}

/// Checks the token of each request. Clones share the same tokens.
#[derive(Clone, Debug)]
pub struct Gate(Option<Arc<TokenFiles>>);

#[derive(Debug)]
struct TokenFiles {
    dir: PathBuf,
    grants: RwLock<Grants>,
}

impl Gate {
    /// A gate that requires no token.
    pub const OPEN: Self = Self(None);

    /// A gate that requires one of the tokens in `dir`.
    ///
    /// # Errors
    /// If the directory has no token, or a file is unreadable or malformed.
    pub fn locked(dir: &Path) -> Result<Self, String> {
        let grants = Grants::read(dir).map_err(|error| format!("{}: {error}", dir.display()))?;
        if let Some(problem) = grants.problem {
            return Err(problem);
        }
        if grants.by_name.is_empty() {
            return Err(format!("{} holds no token", dir.display()));
        }
        Ok(Self(Some(Arc::new(TokenFiles { dir: dir.to_owned(), grants: RwLock::new(grants) }))))
    }

    /// The hashes and rights of the tokens that are valid now, or `None` if no token is required.
    #[must_use]
    pub fn grants(&self) -> Option<Grants> {
        self.0.as_ref().map(|files| files.grants.read().clone())
    }

    /// Reloads the token files every second, for ever.
    pub async fn follow(self) {
        while let Some(files) = self.0.clone() {
            tokio::time::sleep(READ_EVERY).await;
            // An error means that the process is exiting.
            let _ = tokio::task::spawn_blocking(move || files.read_again()).await;
        }
    }

    /// Checks that the request's token has the `needed` right.
    ///
    /// # Errors
    /// 401 without a valid token, and 403 if the token lacks the right.
    pub fn check(&self, headers: &HeaderMap, needed: Right) -> Result<(), Problem> {
        self.admit(headers, needed, |_| None).map(drop)
    }

    /// Like [`Self::check`], and returns the token's name. `None` if no token is required.
    pub(crate) fn identify(&self, headers: &HeaderMap, needed: Right) -> Result<Option<Actor>, Problem> {
        self.admit(headers, needed, |name| Some(name.into()))
    }

    fn admit(
        &self,
        headers: &HeaderMap,
        needed: Right,
        to_actor: impl Fn(&str) -> Option<Actor>,
    ) -> Result<Option<Actor>, Problem> {
        let Some(files) = &self.0 else { return Ok(None) };
        let Some(token) = bearer(headers) else {
            let detail = format!(
                "send a token with the right `{needed}`, in one header `Authorization: Bearer TOKEN`"
            );
            return Err(Problem::new(Code::Unauthorized, detail));
        };
        let (hash, grants) = (words(&hash(token)), files.grants.read());
        let (mut is_known, mut admitted) = (false, None);
        for (name, grant) in &grants.by_name {
            let is_it = bool::from(words(&grant.sha256).ct_eq(&hash));
            is_known |= is_it;
            if is_it & grant.rights.iter().any(|right| right.includes(needed)) {
                admitted = Some(name);
            }
        }
        match (is_known, admitted) {
            (_, Some(name)) => Ok(to_actor(name)),
            (true, None) => {
                Err(Problem::new(Code::Forbidden, format!("this token lacks the right `{needed}`")))
            }
            (false, None) => {
                Err(Problem::new(Code::Unauthorized, "this token is unknown, or it was revoked"))
            }
        }
    }
}

impl TokenFiles {
    /// Reloads the files. Deleting the directory revokes all tokens. After any other read error, the affected tokens stay valid.
    fn read_again(&self) {
        let old = self.grants.read().clone();
        let mut new = Grants::read(&self.dir).unwrap_or_else(|error| Grants {
            by_name: if error.kind() == io::ErrorKind::NotFound {
                BTreeMap::new()
            } else {
                old.by_name.clone()
            },
            problem: Some(format!("{}: {error}", self.dir.display())),
            unread: Vec::new(),
        });
        new.by_name.extend(
            new.unread.iter().filter_map(|name| Some((name.clone(), old.by_name.get(name)?.clone()))),
        );
        if new != old {
            info!(names = ?new.by_name.keys(), "the tokens have changed");
            new.problem.iter().for_each(|problem| warn!("tokens cannot be read: {problem}"));
            *self.grants.write() = new;
        }
    }
}

/// Extracts the bearer token (RFC 6750, section 2.1).
fn bearer(headers: &HeaderMap) -> Option<&str> {
    let mut values = headers.get_all(AUTHORIZATION).iter();
    let (Some(value), None) = (values.next(), values.next()) else { return None };
    let (scheme, token) = value.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim_start())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(dir: &Path, name: &str) -> String {
        let (token, grant) = Grant::new(vec![Right::Shop]);
        fs::write(dir.join(name).with_extension(EXTENSIONS[0]), toml::to_string(&grant).unwrap()).unwrap();
        token
    }

    fn admits(gate: &Gate, values: &[&str]) -> bool {
        let headers = values.iter().map(|value| (AUTHORIZATION, value.parse().unwrap())).collect();
        gate.check(&headers, Right::Shop).is_ok()
    }

    #[test]
    fn only_one_bearer_header_with_the_whole_token_counts() {
        let dir = tempfile::tempdir().unwrap();
        let token = add(dir.path(), "a");
        let (gate, good) = (Gate::locked(dir.path()).unwrap(), format!("Bearer {token}"));
        assert!(admits(&gate, &[&good]) && admits(&gate, &[&format!("bearer  {token}")]));
        let (stored, basic) = (format!("Bearer {}", hex::encode(hash(&token))), format!("Basic {token}"));
        for bad in [&[][..], &["Bearer "], &[&token], &[&basic], &[&stored], &[&good[..40]], &[&good, &good]]
        {
            assert!(!admits(&gate, bad), "{bad:?}");
        }
    }

    #[test]
    fn older_releases_ignore_the_file_of_a_right_that_they_lack() {
        let rights = [vec![Right::Shop], vec![Right::Shop, Right::View], vec![Right::Warehouse, Right::View]];
        assert_eq!(rights.map(|rights| Grant::new(rights).1.extension()), ["token", "token2", "token3"]);
    }

    #[test]
    fn a_wrong_file_revokes_its_own_token_and_a_lost_directory_all() {
        let dir = tempfile::tempdir().unwrap();
        assert!(Gate::locked(dir.path()).unwrap_err().contains("holds no token"));
        let [a, b] = ["a", "b"].map(|name| format!("Bearer {}", add(dir.path(), name)));
        let gate = Gate::locked(dir.path()).unwrap();
        let after_reading = || {
            gate.0.as_ref().unwrap().read_again();
            (admits(&gate, &[&a]), admits(&gate, &[&b]))
        };
        fs::write(dir.path().join("a.token"), &a).unwrap();
        assert_eq!(after_reading(), (false, true));
        let problem = Gate::locked(dir.path()).unwrap_err();
        assert!(problem.contains("a.token") && !problem.contains("kassa_"), "{problem}");
        fs::remove_file(dir.path().join("b.token")).unwrap();
        fs::create_dir(dir.path().join("b.token")).unwrap();
        assert_eq!(after_reading(), (false, true), "an error of reading revokes nothing");
        drop(dir);
        assert_eq!(after_reading(), (false, false));
        assert!(!admits(&gate, &[]));
    }
}
