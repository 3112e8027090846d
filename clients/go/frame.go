package nexadb

import (
	"encoding/binary"

	"nexadb.example/nexadb/internal/lz4"
)

// A frame, with numbers in big-endian order:
//
//	0  "NEXA"             then, if the flag is set, in this order:
//	4  u8  version, 1     flagRequestID   u32
//	5  u8  message type   flagToken       u64 epoch, u64 LSN (only in responses)
//	6  u16 flags          flagCompressed  u32 raw length; the payload is an LZ4 block
//	8  u32 length of the rest
const (
	magic             = "NEXA\x01"
	headerSize        = 12
	requestHeaderSize = headerSize + 4

	flagRequestID  = 0x01
	flagToken      = 0x02
	flagCompressed = 0x04
	flagSlowDown   = 0x10

	// compressSizeMin is the smallest payload that is worth compressing.
	compressSizeMin = 1024
)

// A position identifies a record in the log of a cluster.
type position struct{ epoch, lsn uint64 }

func (p position) before(other position) bool {
	return p.epoch < other.epoch || p.epoch == other.epoch && p.lsn < other.lsn
}

// A frame is a response.
type frame struct {
	kind     byte
	flags    uint16
	id       uint32
	position position
	payload  []byte
}

// beginFrame appends the header of a request. The payload follows, then endFrame and stampFrames.
func beginFrame(b []byte, command Command, flags byte) []byte {
	return append(b, 'N', 'E', 'X', 'A', 1, byte(command), 0, flags|flagRequestID, 0, 0, 0, 0, 0, 0, 0, 0)
}

// endFrame sets the length of the request that b contains.
func endFrame(b []byte) { binary.BigEndian.PutUint32(b[8:], uint32(len(b)-headerSize)) }

// stampFrames numbers the requests in b consecutively.
func stampFrames(b []byte, id uint32) {
	for ; len(b) > 0; id++ {
		binary.BigEndian.PutUint32(b[headerSize:], id)
		b = b[headerSize+binary.BigEndian.Uint32(b[8:]):]
	}
}

// compressFrame returns the request in b with a compressed payload, if that is smaller.
func compressFrame(b []byte) []byte {
	payload := b[requestHeaderSize:]
	if len(payload) < compressSizeMin {
		return b
	}
	small := beginFrame(make([]byte, 0, len(b)/2), Command(b[5]), b[7]|flagCompressed)
	small = lz4.Append(binary.BigEndian.AppendUint32(small, uint32(len(payload))), payload)
	if len(small) >= len(b) {
		return b
	}
	endFrame(small)
	return small
}

// parse reads the response at the start of b and returns its size, or 0 if it is incomplete. The
// header is verified before the payload has arrived. The payload may be a slice of b.
func (f *frame) parse(b []byte, sizeMax int, allowsLZ4 bool) (int, error) {
	if len(b) < headerSize {
		return 0, nil
	}
	f.kind, f.flags = b[5], binary.BigEndian.Uint16(b[6:])
	length := int64(binary.BigEndian.Uint32(b[8:]))
	prefix := int64(f.flags&flagRequestID*4 + f.flags&flagToken*8 + f.flags&flagCompressed)
	switch {
	case string(b[:len(magic)]) != magic:
		return 0, newError(ErrProtocol, "the peer does not speak NEXA 1: it sent %q", b[:len(magic)])
	case length > int64(sizeMax) || length < prefix:
		return 0, newError(ErrProtocol, "a frame has %d bytes, not %d to %d", length, prefix, sizeMax)
	case !isResponse(f.kind):
		return 0, newError(ErrProtocol, "a frame has the type %#02x, which is not a response", f.kind)
	case f.flags&^(flagRequestID|flagToken|flagCompressed|flagSlowDown) != 0,
		f.flags&flagCompressed != 0 && !allowsLZ4:
		return 0, newError(ErrProtocol, "a frame has the flags %#04x, which were not negotiated", f.flags)
	case int64(len(b)) < headerSize+length:
		return 0, nil
	}
	rest := b[headerSize : headerSize+length]
	f.id, f.position = 0, position{}
	if f.flags&flagRequestID != 0 {
		f.id, rest = binary.BigEndian.Uint32(rest), rest[4:]
	}
	if f.flags&flagToken != 0 {
		f.position = position{binary.BigEndian.Uint64(rest), binary.BigEndian.Uint64(rest[8:])}
		rest = rest[16:]
	}
	if f.flags&flagCompressed != 0 {
		size := int64(binary.BigEndian.Uint32(rest))
		if size > int64(sizeMax) {
			return 0, newError(ErrProtocol, "a compressed payload has %d bytes, above %d", size, sizeMax)
		}
		var err error
		if rest, err = lz4.Decompress(rest[4:], int(size)); err != nil {
			return 0, newError(ErrProtocol, "invalid response").because(err)
		}
	}
	f.payload = rest
	return headerSize + int(length), nil
}
