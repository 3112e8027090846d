//! The LZ4 block format, which is small enough not to need a dependency. A block is a series of
//! sequences; the last one ends after its literals.
//!
//! ```text
//! | literal length (4 bits), match length - 4 (4 bits) | more length | literals | offset | more |
//! ```
//!
//! A length of 15 continues in the following bytes, up to the first one below 255.

const MATCH_MIN: usize = 4;
/// The format requires that a block ends with this many literals.
const LAST_LITERALS: usize = 5;
/// The format requires that the last match starts this many bytes before the end.
const LAST_MATCH: usize = 12;

/// Compresses greedily, with a hash table of the last position of each four bytes.
pub fn compress(input: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(input.len() / 2);
    let mut table = [0_u32; 1 << 12];
    let word = |at: usize| u32::from_le_bytes([0, 1, 2, 3].map(|offset| input[at + offset]));
    let (mut literals, mut at) = (0, 1);
    while at + LAST_MATCH <= input.len() {
        let slot = &mut table[(word(at).wrapping_mul(0x9E37_79B1) >> 20) as usize];
        let earlier = std::mem::replace(slot, at as u32) as usize;
        if at - earlier > usize::from(u16::MAX) || word(earlier) != word(at) {
            // Longer steps through data that does not compress.
            at += 1 + (at - literals) / 64;
            continue;
        }
        let pairs = input[at..input.len() - LAST_LITERALS].iter().zip(&input[earlier..]);
        let length = pairs.take_while(|(a, b)| a == b).count();
        put_literals(&mut out, &input[literals..at], length - MATCH_MIN);
        out.extend_from_slice(&((at - earlier) as u16).to_le_bytes());
        put_length(&mut out, length - MATCH_MIN);
        at += length;
        literals = at;
    }
    put_literals(&mut out, &input[literals..], 0);
    out
}

fn put_literals(out: &mut Vec<u8>, literals: &[u8], match_length: usize) {
    out.push((literals.len().min(15) << 4 | match_length.min(15)) as u8);
    put_length(out, literals.len());
    out.extend_from_slice(literals);
}

fn put_length(out: &mut Vec<u8>, length: usize) {
    if let Some(rest) = length.checked_sub(15) {
        out.resize(out.len() + rest / 255, 255);
        out.push((rest % 255) as u8);
    }
}

/// Returns `None` unless `block` expands to exactly `size` bytes.
pub fn decompress(block: &[u8], size: usize) -> Option<Vec<u8>> {
    let (mut out, mut input) = (Vec::with_capacity(size), block.iter());
    loop {
        let token = *input.next()?;
        let count = get_length(&mut input, token >> 4)?;
        let (literals, rest) = input.as_slice().split_at_checked(count)?;
        out.extend_from_slice(literals);
        if rest.is_empty() {
            return (out.len() == size).then_some(out);
        }
        input = rest.iter();
        let offset = usize::from(u16::from_le_bytes([*input.next()?, *input.next()?]));
        let start = out.len().checked_sub(offset).filter(|_| offset > 0)?;
        let end = get_length(&mut input, token & 15)?.checked_add(out.len() + MATCH_MIN)?;
        if end > size {
            return None;
        }
        // A match may overlap its own output, which repeats the last `offset` bytes.
        while out.len() < end {
            out.extend_from_within(start..out.len().min(start + end - out.len()));
        }
    }
}

fn get_length(input: &mut std::slice::Iter<'_, u8>, nibble: u8) -> Option<usize> {
    let (mut length, mut continues) = (usize::from(nibble), nibble == 15);
    while continues {
        let byte = *input.next()?;
        (length, continues) = (length.checked_add(byte.into())?, byte == 255);
    }
    Some(length)
}
