package inflate

import "encoding/binary"

const (
	inputSize = 16 << 10
	lookahead = 1 << 10 // more bytes than a block's header has
)

// input reads bits from the parts of a stream. A read beyond the stream's end gives arbitrary
// bits, and the next refill reports it. So the loops need no special case for the last bytes.
type input struct {
	more   func() []byte
	part   []byte // not yet in buffer
	bit    int    // the offset of the next bit in buffer
	filled int    // bytes in buffer
	// safe is the offset in buffer, in bytes, up to which a symbol or a header may start without a refill.
	safe   int
	buffer [inputSize + lookahead]byte
}

func (in *input) reset(more func() []byte) {
	in.more, in.part = more, nil
	in.bit, in.filled, in.safe = 0, 0, 0
	in.refill()
}

// refill provides lookahead bytes, or the rest of the stream. It reports whether any input is left.
func (in *input) refill() bool {
	if in.bit/8 < in.safe {
		return true
	}
	if in.bit > 8*in.filled {
		return false
	}
	in.filled = copy(in.buffer[:], in.unread())
	in.bit %= 8
	for in.filled < inputSize {
		if len(in.part) == 0 {
			if in.part = in.more(); len(in.part) == 0 {
				in.safe = in.filled
				return in.filled > 0
			}
		}
		n := copy(in.buffer[in.filled:inputSize], in.part)
		in.part = in.part[n:]
		in.filled += n
	}
	in.safe = inputSize - lookahead
	return true
}

func (in *input) unread() []byte { return in.buffer[in.bit/8 : in.filled] }

// align skips to the next whole byte.
func (in *input) align() { in.bit = (in.bit + 7) &^ 7 }

// peek returns at least 57 bits from an offset, the first in the lowest place.
func (in *input) peek(bit int) uint64 {
	return binary.LittleEndian.Uint64(in.buffer[bit>>3:][:8]) >> (bit & 7)
}

// take reads a number of n bits.
func (in *input) take(n int) int {
	v := in.peek(in.bit) & (1<<n - 1)
	in.bit += n
	return int(v)
}
