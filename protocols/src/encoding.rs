//! postcard's encoding, appended to a buffer.

use postcard::ser_flavors::Flavor;
use serde::Serialize;

/// Appends what `postcard::to_extend` would. That calls `memcpy` for each integer, though most take a byte or two.
///
/// # Panics
/// If the value has a sequence of unknown length.
pub fn append<T: Serialize + ?Sized>(value: &T, buffer: &mut Vec<u8>) {
    postcard::serialize_with_flavor(value, Append(buffer)).expect("plain data serializes");
}

struct Append<'a>(&'a mut Vec<u8>);

impl Flavor for Append<'_> {
    type Output = ();

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        if bytes.len() > 4 {
            self.0.extend_from_slice(bytes);
            return Ok(());
        }
        bytes.iter().try_for_each(|byte| self.try_push(*byte))
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    proptest::proptest! {
        #[test]
        fn the_bytes_are_those_of_postcard(before: Vec<u8>, value: (u16, u64, String, Option<u32>)) {
            let mut buffer = before.clone();
            super::append(&value, &mut buffer);
            assert_eq!(buffer, postcard::to_extend(&value, before).unwrap());
        }
    }
}
