//! The content of packets: numbers, strings, columns and their types.

use super::MysqlError;
use quorate_value::{Value, raw};

pub(super) fn malformed() -> MysqlError {
    MysqlError::new(2027, "Malformed packet")
}

/// The unread rest of a packet.
pub(super) struct PacketReader<'a>(&'a [u8]);

impl<'a> PacketReader<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        PacketReader(bytes)
    }

    pub(super) fn take(&mut self, count: usize) -> Result<&'a [u8], MysqlError> {
        let (now, later) = self.0.split_at_checked(count).ok_or_else(malformed)?;
        self.0 = later;
        Ok(now)
    }

    pub(super) fn rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.0)
    }

    pub(super) fn byte(&mut self) -> Result<u8, MysqlError> {
        Ok(self.take(1)?[0])
    }

    pub(super) fn short(&mut self) -> Result<u16, MysqlError> {
        let bytes = self.take(2)?;
        Ok(u16::from_le_bytes([bytes[0], bytes[1]]))
    }

    pub(super) fn until_zero(&mut self) -> Result<String, MysqlError> {
        let end = self.0.iter().position(|byte| *byte == 0).ok_or_else(malformed)?;
        let text = String::from_utf8_lossy(self.take(end)?).into_owned();
        self.take(1)?;
        Ok(text)
    }

    /// A length-encoded integer.
    pub(super) fn number(&mut self) -> Result<u64, MysqlError> {
        let size = match self.byte()? {
            small @ ..=0xfa => return Ok(u64::from(small)),
            0xfc => 2,
            0xfd => 3,
            0xfe => 8,
            _ => return Err(malformed()),
        };
        Ok(self.take(size)?.iter().rev().fold(0, |all, byte| all << 8 | u64::from(*byte)))
    }

    fn text(&mut self) -> Result<&'a [u8], MysqlError> {
        let size = usize::try_from(self.number()?).map_err(|_| malformed())?;
        self.take(size)
    }

    /// A field of a row; `None` for NULL.
    pub(super) fn field(&mut self) -> Result<Option<Vec<u8>>, MysqlError> {
        if self.0.first() == Some(&0xfb) {
            self.take(1)?;
            return Ok(None);
        }
        self.text().map(|text| Some(text.to_vec()))
    }
}

/// A column of a result.
#[derive(Debug)]
pub(super) struct Column {
    pub(super) name: String,
    kind: u8,
}

impl Column {
    pub(super) fn read(packet: &[u8]) -> Result<Column, MysqlError> {
        let mut packet = PacketReader::new(packet);
        for _ in ["catalog", "schema", "table", "table before renaming"] {
            packet.text()?;
        }
        let name = String::from_utf8_lossy(packet.text()?).into_owned();
        packet.text()?; // original name
        packet.take(1 + 2 + 4)?; // length of the rest, character set, width
        Ok(Column { name, kind: packet.byte()? })
    }

    /// A value as the original modules return it: numbers as numbers, everything else as text.
    pub(super) fn value(&self, field: Option<&[u8]>) -> Value {
        let Some(field) = field else { return Value::Null };
        let text = raw::decode(field);
        let value = match self.kind {
            // integers and years
            1..=3 | 8 | 9 | 13 => {
                text.parse().map(Value::Int).ok().or_else(|| quorate_value::from_json_str(&text).ok())
            }
            // floating point
            4 | 5 => text.parse().ok().map(Value::Float),
            _ => None,
        };
        value.unwrap_or_else(|| Value::from(text))
    }
}
