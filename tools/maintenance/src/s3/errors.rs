//! Explains a failed request: what was asked, what the server said, and which setting helps. No text has credentials.

use super::{RETRIES_WITHIN, SECRETS, variables};
use kassa_net::trust;
use kassa_net::trust::CERTIFICATES;
use kassa_terminal::password;
use object_store::RetryError;
use std::error::Error;

pub const WITHOUT_CONDITIONS: &str = "if the server has no conditional writes, set AWS_CONDITIONAL_PUT=disabled, \
                                      and make sure yourself that only one backup writes there";
/// The most characters of the server's explanation that are shown.
const CHARACTERS_MAX: usize = 500;

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}

fn failed_request(error: &object_store::Error) -> Option<&RetryError> {
    causes(error).find_map(|cause| cause.downcast_ref())
}

/// The HTTP status of the answer, if there was one.
pub fn status(error: &object_store::Error) -> Option<u16> {
    Some(failed_request(error)?.status()?.as_u16())
}

/// Describes an error for the user. The first line says what failed, and further lines give advice.
pub fn describe(error: &object_store::Error) -> String {
    let body = failed_request(error).and_then(RetryError::body).unwrap_or_default();
    let advice = match (trust::refusal(error), status(error)) {
        (Some(why), _) => Some(trust::advice(why, CERTIFICATES)),
        (None, Some(status)) => Some(advice(status, body)),
        (None, None) => failed_request(error).map(|_| "check AWS_ENDPOINT_URL and AWS_REGION".to_owned()),
    };
    let no_keys = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not set".to_owned();
    let lines = [Some(what_failed(error)), advice, secrets().is_empty().then_some(no_keys)];
    lines.into_iter().flatten().collect::<Vec<_>>().join("\n")
}

pub fn what_failed(error: &object_store::Error) -> String {
    let text = match failed_request(error) {
        Some(request) => {
            // Keep only the method and the URL. The rest of the library's text has times and counts that differ at each
            // attempt, so a repeated error would look like a new one.
            let text = request.to_string();
            let asked = text.trim_start_matches("Error performing ").split(" in ").next().unwrap_or_default();
            match request.status() {
                Some(status) => {
                    format!(
                        "{asked} is answered with {status}{}",
                        explanation(request.body().unwrap_or_default())
                    )
                }
                None => format!("{asked} fails: {}", causes(request).last().unwrap_or(request)),
            }
        }
        None => causes(error).skip(1).map(ToString::to_string).fold(error.to_string(), |text, cause| {
            if text.contains(&cause) { text } else { format!("{text}: {cause}") }
        }),
    };
    // The library quotes `AWS_PROXY_URL` if it is malformed, and such a URL may lack its scheme.
    let text =
        variables().fold(text, |text, (_, value)| text.replace(&value, &password::hide_in_value(&value)));
    secrets().iter().fold(text, |text, secret| text.replace(secret, "…"))
}

fn secrets() -> Vec<String> {
    variables().filter(|(name, _)| SECRETS.contains(&&**name)).map(|(_, value)| value).collect()
}

/// Extracts the server's explanation from an error body. From XML, only the code, the message and the region are kept,
/// because other elements may echo the key's id and the signed headers.
fn explanation(body: &str) -> String {
    let parts: Vec<String> = if body.contains('<') {
        ["Code", "Message", "Region"].iter().filter_map(|name| element(body, name)).collect()
    } else {
        vec![body.to_owned()]
    };
    let words = |part: &String| part.split_whitespace().collect::<Vec<_>>().join(" ");
    let text = parts.iter().map(words).filter(|part| !part.is_empty()).map(|part| format!(": {part}"));
    // Remove secrets before shortening the text, because half of a secret would not be recognized.
    let text = secrets().iter().fold(text.collect::<String>(), |text, secret| text.replace(secret, "…"));
    text.chars().take(CHARACTERS_MAX).collect()
}

fn element(xml: &str, name: &str) -> Option<String> {
    let text = xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0.to_owned();
    let entities = [
        ("&quot;", "\""),
        ("&#34;", "\""),
        ("&apos;", "'"),
        ("&#39;", "'"),
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&amp;", "&"),
    ];
    Some(entities.iter().fold(text, |text, (entity, character)| text.replace(entity, character)))
}

fn advice(status: u16, body: &str) -> String {
    let message = element(body, "Message").unwrap_or_default().to_ascii_lowercase();
    let advice = match (element(body, "Code").unwrap_or_default().as_str(), status) {
        ("InvalidAccessKeyId", _) => {
            "check AWS_ACCESS_KEY_ID; a server other than Amazon's needs AWS_ENDPOINT_URL"
        }
        ("SignatureDoesNotMatch", _) => "check AWS_SECRET_ACCESS_KEY and AWS_REGION",
        ("ExpiredToken" | "InvalidToken", _) => "renew AWS_SESSION_TOKEN and its keys",
        ("AuthorizationHeaderMalformed" | "IllegalLocationConstraintException" | "InvalidRegionName", _) => {
            "set AWS_REGION to the bucket's region"
        }
        ("RequestTimeTooSkewed", _) => "set this machine's clock",
        ("NoSuchBucket", _) => "create the bucket, or check its name and AWS_ENDPOINT_URL",
        ("InvalidObjectState", _) => {
            "bring the file back from the archive, and let no lifecycle rule archive a backup"
        }
        (_, 400 | 501) if message.contains("checksum") || message.contains("content-md5") => {
            "check AWS_CHECKSUM_ALGORITHM: it may be sha256 or crc64nvme, or not set"
        }
        (_, 401 | 403) => {
            "the key in AWS_ACCESS_KEY_ID, or the role, needs s3:ListBucket and s3:GetObject; \
             a backup also needs s3:PutObject and s3:DeleteObject"
        }
        (_, 412 | 501) => WITHOUT_CONDITIONS,
        (_, 408 | 429 | 500..) => {
            return format!("the request was repeated for {} s: try again later", RETRIES_WITHIN.as_secs());
        }
        _ => "check AWS_ENDPOINT_URL and AWS_REGION",
    };
    advice.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_an_answer_the_code_and_the_message_are_kept() {
        let answer = "<?xml version=\"1.0\"?>\n<Error><Code>SignatureDoesNotMatch</Code><Message>It isn&apos;t\n right.</Message>\
                      <AWSAccessKeyId>AKIA1</AWSAccessKeyId><CanonicalRequestBytes>74 6f 6b</CanonicalRequestBytes></Error>";
        assert_eq!(explanation(answer), ": SignatureDoesNotMatch: It isn't right.");
        assert_eq!(explanation("no healthy upstream\n"), ": no healthy upstream");
        assert_eq!(explanation("<html><body>Bad Gateway</body></html>"), "");
    }
}
