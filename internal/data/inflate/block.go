package inflate

import (
	"bytes"
	"slices"
)

// These are the code lengths of RFC 1951, section 3.2.6.
var (
	fixedLiterals  = slices.Concat(bytes.Repeat([]byte{8}, 144), bytes.Repeat([]byte{9}, 112), bytes.Repeat([]byte{7}, 24), bytes.Repeat([]byte{8}, 8))
	fixedDistances = bytes.Repeat([]byte{5}, 32)
)

// blockHeader reads the start of a block, and returns the next state.
func (r *Reader) blockHeader() state {
	const stored, fixed, dynamic = 0, 1, 2
	r.lastBlock = r.take(1) == 1
	switch r.take(2) {
	case stored:
		r.align()
		if r.stored = r.take(16); r.stored^r.take(16) == 0xffff {
			return inStored
		}
	case fixed:
		if r.fixedCodes { // or else ten bits of input could cost two tables
			return inSymbols
		}
		r.fixedCodes = true
		return r.useCodes(fixedLiterals, fixedDistances)
	case dynamic:
		r.fixedCodes = false
		return r.dynamicCodes()
	}
	return damaged
}

func (r *Reader) copyStored(limit int) state {
	n := copy(r.output[r.written:min(limit, r.written+r.stored)], r.unread())
	r.bit += 8 * n
	r.written += n
	if r.stored -= n; r.stored > 0 {
		return inStored
	}
	return atHeader
}

// dynamicCodes reads the code lengths of section 3.2.7.
func (r *Reader) dynamicCodes() state {
	literals, distances, given := 257+r.take(5), 1+r.take(5), 4+r.take(4)
	order := [...]byte{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}
	var headerLengths [len(order)]byte
	for _, symbol := range order[:given] {
		headerLengths[symbol] = byte(r.take(3))
	}
	header := &r.distances // which is free until useCodes
	if literals > maxLiterals || distances > maxDistances || !header.build(headerLengths[:], literalEntries[:], headerBits) {
		return damaged
	}
	lengths := make([]byte, 0, maxLiterals+maxDistances)
	for len(lengths) < literals+distances {
		e := header.lookup(r.peek(r.bit), headerBits)
		r.bit += e.size()
		length, repeats := byte(e.base()), 1
		switch {
		case e&isInvalid != 0, length == 16 && len(lengths) == 0:
			return damaged
		case length == 16:
			length, repeats = lengths[len(lengths)-1], 3+r.take(2)
		case length == 17:
			length, repeats = 0, 3+r.take(3)
		case length == 18:
			length, repeats = 0, 11+r.take(7)
		}
		if len(lengths)+repeats > literals+distances {
			return damaged
		}
		for range repeats {
			lengths = append(lengths, length)
		}
	}
	return r.useCodes(lengths[:literals], lengths[literals:])
}

func (r *Reader) useCodes(literals, distances []byte) state {
	if r.literals.build(literals, literalEntries[:], literalBits) && r.distances.build(distances, distanceEntries[:], distanceBits) {
		return inSymbols
	}
	return damaged
}
