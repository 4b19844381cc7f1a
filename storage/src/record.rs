//! The on-disk format of keys and batch headers.
//!
//! Every batch begins with a [`Header`] record. Headers number the batches consecutively, so that a lost batch is
//! detected. Values are stored unchanged, since fjall's checksums of journal batches, table files and blocks already
//! cover them.

/// The name of kassa's keyspace. fjall gives id 0 to its own metadata keyspace, and id 1 to this one.
pub const RECORDS: &str = "records";
pub const META_ID: u64 = 0;
pub const RECORDS_ID: u64 = 1;

/// The key of the batch header. It sorts after all shards' records, because no shard has the number 65,535.
pub const HEADER_KEY: [u8; 2] = [0xff; 2];
/// The key of the record that stores each shard's current generation.
pub const GENERATIONS_KEY: [u8; 3] = [0xff; 3];

/// The first record of each batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Header {
    /// The batch's number: 1, 2, 3 …
    pub commit: u64,
    /// The newest batch known to be on the disk when this one was written.
    pub synced: u64,
    /// A lower bound for this batch's fjall sequence number, which is above the numbers of all earlier batches.
    pub seqno_floor: u64,
    /// A lower bound for the previous batch's sequence number, or 0 for the first batch. If that batch is in no
    /// journal, the startup check uses this number to verify that the table files contain it.
    pub previous_seqno: u64,
}

const FIELDS: usize = 4;
pub const HEADER_BYTES: usize = 8 * FIELDS;

impl Header {
    pub fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        let fields = [self.commit, self.synced, self.seqno_floor, self.previous_seqno];
        for (slot, field) in bytes.as_chunks_mut().0.iter_mut().zip(fields) {
            *slot = field.to_be_bytes();
        }
        bytes
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let bytes: &[u8; HEADER_BYTES] = bytes.try_into().ok()?;
        let (fields, _) = bytes.as_chunks::<8>();
        let [commit, synced, seqno_floor, previous_seqno] =
            [0, 1, 2, 3].map(|n| u64::from_be_bytes(fields[n]));
        Some(Self { commit, synced, seqno_floor, previous_seqno })
    }
}

/// The prefix of every stored key, which keeps a shard's records adjacent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Prefix {
    pub shard: u16,
    /// Tells the record from those that the shard had before it was cleared or replaced.
    pub generation: u32,
}

pub const PREFIX_BYTES: usize = 6;
/// The size of the stack buffer in which a key is joined with its shard's prefix. Only keys with long ids do not fit,
/// and go on the heap.
const STACK_KEY_BYTES: usize = 96;

impl Prefix {
    /// The prefix of a stored key. `None` for the store's metadata records, whose keys are shorter than a prefix.
    pub fn of(full_key: &[u8]) -> Option<Self> {
        full_key.first_chunk().copied().map(Self::decode)
    }

    pub const fn decode([high, low, generation @ ..]: [u8; PREFIX_BYTES]) -> Self {
        Self { shard: u16::from_be_bytes([high, low]), generation: u32::from_be_bytes(generation) }
    }

    pub fn encode(self) -> [u8; PREFIX_BYTES] {
        let [_, _, bytes @ ..] = (u64::from(self.shard) << 32 | u64::from(self.generation)).to_be_bytes();
        bytes
    }

    /// The lowest prefix that sorts after all keys with this one.
    pub const fn next_generation(self) -> Self {
        Self { generation: self.generation + 1, ..self }
    }

    pub fn full_key(self, key: &[u8]) -> Vec<u8> {
        [&self.encode(), key].concat()
    }

    /// Passes [`Self::full_key`] to `read`. Allocates only for a long key.
    pub fn with_full_key<T>(self, key: &[u8], read: impl FnOnce(&[u8]) -> T) -> T {
        let mut buffer = [0_u8; STACK_KEY_BYTES];
        let Some(full_key) = buffer.get_mut(..PREFIX_BYTES + key.len()) else {
            return read(&self.full_key(key));
        };
        full_key[..PREFIX_BYTES].copy_from_slice(&self.encode());
        full_key[PREFIX_BYTES..].copy_from_slice(key);
        read(full_key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn short_and_long_keys_get_the_same_prefix() {
        let prefix = Prefix { shard: 3, generation: 5 };
        for key in (0..=u8::MAX).map(|length| (0..length).collect::<Vec<u8>>()) {
            assert_eq!(prefix.with_full_key(&key, <[u8]>::to_vec), prefix.full_key(&key));
        }
    }

    proptest! {
        #[test]
        fn a_header_survives_its_encoding(fields: [u64; FIELDS]) {
            let bytes = fields.map(u64::to_be_bytes).concat();
            prop_assert_eq!(&Header::decode(&bytes).unwrap().encode()[..], &bytes[..]);
        }

        #[test]
        fn keys_order_as_shard_generation_and_key(a: (u16, u32, Vec<u8>), b: (u16, u32, Vec<u8>)) {
            let full_key = |it: &(u16, u32, Vec<u8>)| Prefix { shard: it.0, generation: it.1 }.full_key(&it.2);
            prop_assert_eq!(full_key(&a).cmp(&full_key(&b)), a.cmp(&b));
            prop_assert_eq!(Prefix::of(&full_key(&a)), Some(Prefix { shard: a.0, generation: a.1 }));
        }
    }
}
