//! Numbers in LEB128.

use proposer::DecodeError;

pub(super) fn write_number(mut number: u64, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    out.push(number.to_le_bytes()[0]);
}

pub(super) fn number_len(number: usize) -> usize {
    let bits = (number | 1).bit_width();
    bits.div_ceil(7) as usize
}

pub(super) fn read_number(bytes: &mut &[u8]) -> Result<u64, DecodeError> {
    let mut number = 0_u64;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first().ok_or("a number is cut off")?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(number);
        }
    }
    Err("a number is longer than 64 bits".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_as_long_as_is_said() {
        for bits in 0..usize::BITS {
            for number in [1 << bits, (1 << bits) - 1] {
                let mut out = Vec::new();
                write_number(number as u64, &mut out);
                assert_eq!(out.len(), number_len(number), "{number}");
            }
        }
    }
}
