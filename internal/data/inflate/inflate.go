// Package inflate decompresses zlib streams (RFC 1950 and 1951). It is faster than compress/zlib
// because it reads eight bytes at a time, and returns parts of its window without copying them.
//
// It accepts only streams that compress/zlib accepts, and gives the same bytes. It does not say why
// it rejects a stream, so callers get their messages from the standard library.
package inflate

import "encoding/binary"

// MaxNext is the largest number of bytes that Next returns.
const MaxNext = 160 << 10

// Padding is the number of bytes that vector instructions may read beyond a result of Next.
const Padding = 32

const (
	history   = 32 << 10 // the largest distance of a match
	maxMatch  = 258
	readAhead = 8 << 10 // output beyond a request, so that short requests share one call of the loop
	// The symbol loop may pass outputLimit by two literals and a match, which it copies in whole words.
	outputLimit = history + MaxNext
	outputSize  = outputLimit + 2 + maxMatch + Padding
)

// state says what comes next in the stream.
type state int

const (
	atHeader state = iota // of a block, or the checksum after the last block
	inStored
	inSymbols
	ended
	damaged
)

// A Reader decompresses one stream at a time, in constant memory. Call Reset first.
type Reader struct {
	input
	state     state
	lastBlock bool
	stored    int // bytes left in a stored block
	checksum  adler

	literals, distances table
	fixedCodes          bool // the tables hold the fixed Huffman codes

	read, written int // offsets in output
	output        [outputSize]byte
}

// Reset starts a stream. Each call of more returns its next part, or nothing at its end.
func (r *Reader) Reset(more func() []byte) {
	r.input.reset(more)
	r.state, r.lastBlock = atHeader, false
	r.read, r.written = 0, 0
	r.checksum = adler{low: 1}
	const deflate, maxWindow, dictionary = 8, 7, 0x20
	method, flags := r.take(8), r.take(8)
	if method&15 != deflate || method>>4 > maxWindow || flags&dictionary != 0 || (method<<8|flags)%31 != 0 {
		r.state = damaged
	}
}

// Next returns the next n bytes, or nil if they are missing or damaged. They are valid until the
// next call, and must not be changed. Only Complete shows that they were right.
func (r *Reader) Next(n int) []byte {
	if r.read+n > outputLimit {
		dropped := r.read - history
		r.written = copy(r.output[:], r.output[dropped:r.written])
		r.read = history
	}
	end := r.read + n
	if r.written < end {
		r.decode(min(end+readAhead, outputLimit))
	}
	if r.written < end {
		return nil
	}
	r.read = end
	return r.output[end-n : end]
}

// Complete reports whether all bytes have been read, the checksum is right, and no input follows it.
func (r *Reader) Complete() bool {
	if r.Next(1) != nil || r.state != ended {
		return false
	}
	r.align()
	return r.refill() && len(r.unread()) == 4 && binary.BigEndian.Uint32(r.unread()) == r.checksum.sum()
}

// decode fills output at least up to limit, or until the stream stops.
func (r *Reader) decode(limit int) {
	from := r.written
	for r.written < limit && r.state < ended {
		switch {
		case !r.refill():
			r.state = damaged
		case r.state == inSymbols:
			r.state = r.symbols(limit)
		case r.state == inStored:
			r.state = r.copyStored(limit)
		case r.lastBlock:
			r.state = ended
		default:
			r.state = r.blockHeader()
		}
	}
	r.checksum.add(r.output[from:r.written])
}
