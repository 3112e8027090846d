// Package lz4 implements the LZ4 block format, which compresses the payloads of frames.
//
// A block is a series of sequences: a token with two lengths, literal bytes, and the offset of a
// match to copy from the output. The last sequence has only literals.
package lz4

import (
	"encoding/binary"
	"errors"
)

const (
	matchMin = 4
	// The format requires the last match to start 12 bytes, and to end 5 bytes, before the end.
	lastMatchStart = 12
	lastLiterals   = 5
)

var errCorrupt = errors.New("the LZ4 block is corrupt")

// Append appends the compression of src to dst. Matching is greedy, with one candidate per hash.
func Append(dst, src []byte) []byte {
	var seen [1 << 12]int32
	anchor := 0
	for i := 0; i+lastMatchStart <= len(src); {
		word := binary.LittleEndian.Uint32(src[i:])
		slot := &seen[word*2654435761>>20]
		candidate := int(*slot)
		*slot = int32(i)
		if candidate == i || i-candidate > 0xffff || binary.LittleEndian.Uint32(src[candidate:]) != word {
			i += 1 + (i-anchor)>>6
			continue
		}
		length := matchMin
		for i+length < len(src)-lastLiterals && src[candidate+length] == src[i+length] {
			length++
		}
		dst = appendLiterals(dst, src[anchor:i], length-matchMin)
		dst = appendLength(binary.LittleEndian.AppendUint16(dst, uint16(i-candidate)), length-matchMin)
		i += length
		anchor = i
	}
	return appendLiterals(dst, src[anchor:], 0)
}

func appendLiterals(dst, literals []byte, match int) []byte {
	dst = append(dst, nibble(len(literals))<<4|nibble(match))
	return append(appendLength(dst, len(literals)), literals...)
}

func nibble(n int) byte {
	if n > 15 {
		return 15
	}
	return byte(n)
}

// appendLength appends the part of a length that its nibble cannot hold.
func appendLength(dst []byte, n int) []byte {
	if n < 15 {
		return dst
	}
	for n -= 15; n >= 255; n -= 255 {
		dst = append(dst, 255)
	}
	return append(dst, byte(n))
}

// Decompress returns the contents of a block, which must be exactly size bytes.
func Decompress(src []byte, size int) ([]byte, error) {
	dst := make([]byte, 0, size)
	length := func(nibble byte) int {
		n := int(nibble)
		for more := nibble == 15; more && len(src) > 0 && n <= size; src = src[1:] {
			n, more = n+int(src[0]), src[0] == 255
		}
		return n
	}
	for len(src) > 0 {
		token := src[0]
		src = src[1:]
		n := length(token >> 4)
		if n > len(src) || n > size-len(dst) {
			break
		}
		dst, src = append(dst, src[:n]...), src[n:]
		if len(src) == 0 && len(dst) == size {
			return dst, nil
		} else if len(src) < 2 {
			break
		}
		from := len(dst) - int(binary.LittleEndian.Uint16(src))
		src = src[2:]
		end := len(dst) + length(token&15) + matchMin
		if from < 0 || from == len(dst) || end > size {
			break
		}
		// A match may overlap its own output, and then repeats it.
		for len(dst) < end {
			dst = dst[:len(dst)+copy(dst[len(dst):end], dst[from:])]
		}
	}
	return nil, errCorrupt
}
