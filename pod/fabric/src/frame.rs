//! Encodes, splits and verifies the frames that travel on a link.
//!
//! ```text
//! magic 2 | format version 2 | length 4 | checksum 8 | payload (postcard), integers little-endian
//! ```
//! The checksum is the XXH3 of the payload, seeded with version and length, so that it covers the header too. TCP's own
//! checksum is not enough: it lets about one bad segment in sixteen million through (Stone and Partridge, 2000), and a
//! corrupt frame could still decode to valid messages.

use bytes::{Buf, Bytes, BytesMut};
use kassa_protocols::encoding;
use serde::Serialize;
use serde::de::DeserializeOwned;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The version of the wire format. Pods with different versions refuse each other.
pub const FORMAT_VERSION: u16 = 22;
/// The largest payload of a frame. Single messages, including snapshot chunks, are far below this limit.
/// A larger frame is refused by its header, before memory is reserved for it.
pub const FRAME_BYTES_MAX: usize = 16 << 20;
/// A sender starts a further frame rather than let a payload grow beyond this size. Both ends of a link keep a buffer for their
/// largest frame, and under heavy load one round can have over 16 MiB of messages.
pub const BATCH_BYTES_MAX: usize = 1 << 20;
/// Bytes before the payload.
pub const HEADER_BYTES: usize = 16;

const MAGIC: [u8; 2] = *b"kF";

/// Why received bytes are not a valid frame. Each of these errors closes the link.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    #[error("these bytes are no frame of kassa")]
    NoFrame,
    #[error("format version {theirs} there, {FORMAT_VERSION} here: run one version of kassa on all pods")]
    Version { theirs: u16 },
    #[error("a frame of {bytes} bytes, over the {max} allowed")]
    TooLarge { bytes: usize, max: usize },
    #[error("a frame fails its checksum")]
    Checksum,
    #[error("a frame does not decode")]
    Decode,
}

/// Appends `value` to `buffer` as one frame; on an error `buffer` is as before.
///
/// # Errors
/// [`FrameError::TooLarge`] if the payload is over [`FRAME_BYTES_MAX`].
pub fn encode<T: Serialize>(value: &T, buffer: &mut Vec<u8>) -> Result<(), FrameError> {
    let start = buffer.len();
    buffer.resize(start + HEADER_BYTES, 0);
    encoding::append(value, buffer);
    finish(buffer, start)
}

/// Appends one frame to `buffer`, and returns the messages that are left. The frame takes as many of the leading
/// `messages` as fit [`BATCH_BYTES_MAX`], but at least one. Its payload decodes as a list.
///
/// # Errors
/// [`FrameError::TooLarge`] if the first message alone is over [`FRAME_BYTES_MAX`]. `buffer` is then as before.
pub fn encode_batch<'a, M: Serialize>(
    messages: &'a [M],
    buffer: &mut Vec<u8>,
) -> Result<&'a [M], FrameError> {
    let start = buffer.len();
    let payload = start + HEADER_BYTES;
    buffer.resize(payload, 0);
    // postcard writes a list as its length, followed by its elements. Usually all messages fit, so begin with their number.
    encoding::append(&messages.len(), buffer);
    let length_field = payload..buffer.len();
    let mut rest: &[M] = &[];
    for (count, message) in messages.iter().enumerate() {
        let end = buffer.len();
        encoding::append(message, buffer);
        if count > 0 && buffer.len() - payload > BATCH_BYTES_MAX {
            buffer.truncate(end);
            let mut length = Vec::new();
            encoding::append(&count, &mut length);
            buffer.splice(length_field, length);
            rest = &messages[count..];
            break;
        }
    }
    finish(buffer, start).map(|()| rest)
}

/// Fills in the header of the frame that begins at `start` and ends with `buffer`. Removes the frame if it is too large.
fn finish(buffer: &mut Vec<u8>, start: usize) -> Result<(), FrameError> {
    let bytes = buffer.len() - start - HEADER_BYTES;
    let length = match u32::try_from(bytes) {
        Ok(length) if bytes <= FRAME_BYTES_MAX => length,
        Ok(_) | Err(_) => {
            buffer.truncate(start);
            return Err(FrameError::TooLarge { bytes, max: FRAME_BYTES_MAX });
        }
    };
    let (header, payload) = buffer[start..].split_at_mut(HEADER_BYTES);
    header[..2].copy_from_slice(&MAGIC);
    header[2..4].copy_from_slice(&FORMAT_VERSION.to_le_bytes());
    header[4..8].copy_from_slice(&length.to_le_bytes());
    header[8..].copy_from_slice(&checksum(length, payload).to_le_bytes());
    Ok(())
}

/// Removes the first frame from `buffer`, and returns its payload. If the frame is incomplete, reserves room for the rest.
///
/// # Errors
/// If the buffer does not begin with a valid frame of at most `max` bytes.
pub fn split(buffer: &mut BytesMut, max: usize) -> Result<Option<Bytes>, FrameError> {
    // Refuse garbage at its first wrong byte, without waiting for a whole header.
    let seen = buffer.len().min(MAGIC.len());
    if buffer[..seen] != MAGIC[..seen] {
        return Err(FrameError::NoFrame);
    }
    let Some(mut header) = buffer.get(MAGIC.len()..HEADER_BYTES) else { return Ok(None) };
    let (theirs, length, sum) = (header.get_u16_le(), header.get_u32_le(), header.get_u64_le());
    if theirs != FORMAT_VERSION {
        return Err(FrameError::Version { theirs });
    }
    let bytes = length as usize;
    if bytes > max {
        return Err(FrameError::TooLarge { bytes, max });
    }
    if buffer.len() < HEADER_BYTES + bytes {
        buffer.reserve(HEADER_BYTES + bytes - buffer.len());
        return Ok(None);
    }
    buffer.advance(HEADER_BYTES);
    let payload = buffer.split_to(bytes).freeze();
    let is_whole = checksum(length, &payload) == sum;
    if is_whole { Ok(Some(payload)) } else { Err(FrameError::Checksum) }
}

/// Decodes a payload.
///
/// # Errors
/// [`FrameError::Decode`] if it is not exactly one `T`.
pub fn decode<T: DeserializeOwned>(payload: &[u8]) -> Result<T, FrameError> {
    postcard::from_bytes_exact(payload).map_err(|_| FrameError::Decode)
}

fn checksum(length: u32, payload: &[u8]) -> u64 {
    xxh3_64_with_seed(payload, (u64::from(FORMAT_VERSION) << 32) | u64::from(length))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::assert_matches;

    fn framed(text: &str) -> Vec<u8> {
        let mut buffer = Vec::new();
        encode(&text, &mut buffer).unwrap();
        buffer
    }

    fn read(bytes: &[u8]) -> Result<Option<String>, FrameError> {
        let mut buffer = BytesMut::from(bytes);
        split(&mut buffer, FRAME_BYTES_MAX)?.map(|payload| decode(&payload)).transpose()
    }

    proptest! {
        #[test]
        fn frames_come_out_as_they_went_in(texts: Vec<String>, cut in 1_usize..40) {
            let mut sent = Vec::new();
            for text in &texts {
                encode(text, &mut sent).unwrap();
            }
            let (mut buffer, mut got) = (BytesMut::new(), Vec::new());
            for part in sent.chunks(cut) {
                buffer.extend_from_slice(part);
                while let Some(payload) = split(&mut buffer, FRAME_BYTES_MAX).unwrap() {
                    got.push(decode::<String>(&payload).unwrap());
                }
            }
            prop_assert_eq!(got, texts);
            prop_assert!(buffer.is_empty());
        }

        #[test]
        fn a_flipped_bit_is_never_believed(text: String, at: prop::sample::Index, bit in 0_u8..8) {
            let mut bytes = framed(&text);
            let at = at.index(bytes.len());
            bytes[at] ^= 1 << bit;
            // If the flip increased the length field, the reader waits for more bytes. So supply them, and expect an error
            // then.
            prop_assert!(!matches!(read(&bytes), Ok(Some(_))));
            bytes.resize(bytes.len() + FRAME_BYTES_MAX + HEADER_BYTES, 0);
            prop_assert!(read(&bytes).is_err());
        }

        #[test]
        fn random_bytes_never_panic(bytes: Vec<u8>, behind_magic: bool, length in 0..100u8) {
            let mut bytes = bytes;
            if behind_magic {
                // A short length, so that the checksum is often reached.
                let length = u32::from(length).to_le_bytes();
                bytes.splice(0..0, [&b"kF"[..], &FORMAT_VERSION.to_le_bytes(), &length].concat());
            }
            prop_assert!(!matches!(read(&bytes), Ok(Some(_))));
            let _ = decode::<Vec<(u64, String, Option<Bytes>)>>(&bytes);
        }
    }

    #[test]
    fn four_gibibytes_are_refused_by_the_header_alone() {
        let mut bytes = framed("x");
        bytes[4..8].copy_from_slice(&u32::MAX.to_le_bytes());
        bytes.truncate(HEADER_BYTES);
        let refused = FrameError::TooLarge { bytes: u32::MAX as usize, max: FRAME_BYTES_MAX };
        assert_eq!(read(&bytes), Err(refused));
    }

    #[test]
    fn another_version_is_named() {
        let mut bytes = framed("x");
        let theirs = FORMAT_VERSION + 1;
        bytes[2..4].copy_from_slice(&theirs.to_le_bytes());
        let said = read(&bytes).unwrap_err().to_string();
        assert!(
            said.starts_with(&format!("format version {theirs} there, {FORMAT_VERSION} here: ")),
            "{said}"
        );
    }

    #[test]
    fn what_is_too_large_to_send_leaves_the_buffer_as_it_was() {
        let mut buffer = framed("before");
        let before = buffer.clone();
        let large = "x".repeat(FRAME_BYTES_MAX + 1);
        assert_matches!(encode(&large, &mut buffer), Err(FrameError::TooLarge { .. }));
        assert_matches!(encode_batch(&[large], &mut buffer), Err(FrameError::TooLarge { .. }));
        assert_eq!(buffer, before);
    }

    #[test]
    fn a_batch_that_fits_is_encoded_like_a_list() {
        for count in [0, 1, 200] {
            let messages = vec!["text"; count];
            let (mut batch, mut list) = (framed("before"), framed("before"));
            assert_eq!(encode_batch(&messages, &mut batch), Ok(&[][..]));
            encode(&messages, &mut list).unwrap();
            assert_eq!(batch, list);
        }
    }

    #[test]
    fn a_batch_ends_before_the_message_that_does_not_fit() {
        // The number of all messages takes two bytes, and the number in a frame takes one.
        let mut messages: Vec<String> = (0..200).map(|index| format!("{index:10000}")).collect();
        messages.insert(150, "x".repeat(2 * BATCH_BYTES_MAX));
        let (mut rest, mut batches) = (&messages[..], Vec::<Vec<String>>::new());
        while !rest.is_empty() {
            let mut buffer = Vec::new();
            rest = encode_batch(rest, &mut buffer).unwrap();
            let payload = split(&mut BytesMut::from(&buffer[..]), FRAME_BYTES_MAX).unwrap().unwrap();
            batches.push(decode(&payload).unwrap());
        }
        assert_eq!(batches.iter().map(Vec::len).collect::<Vec<_>>(), [104, 46, 1, 50]);
        assert!(batches.concat() == messages);
    }

    #[test]
    fn bytes_behind_a_value_are_an_error() {
        assert_eq!(decode::<u8>(&[1, 2]), Err(FrameError::Decode));
    }
}
