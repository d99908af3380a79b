package codec

import (
	"cmp"
	"slices"
)

const (
	maxCodeBits = 16
	shortBits   = 10     // codes up to this length are found by one look-up
	invalid     = 0xffff // is the entry for bits that start no code
)

// table decodes a canonical Huffman code. An entry is a code's length << 8 | its symbol.
type table struct {
	defined bool
	short   [1 << shortBits]uint16 // by the next bits; 0 for a longer code
	// By length: the code after the last one, and what turns a code into an index of symbols.
	end, offset [maxCodeBits + 1]int
	symbols     [256]byte
}

// define sets the table from the number of codes of each length, and the symbols in the order of
// their codes. It returns how many symbols it used.
func (t *table) define(counts, symbols []byte) (n int, ok bool) {
	clear(t.short[:])
	code := 0
	for length := 1; length <= maxCodeBits; length++ {
		count := int(counts[length-1])
		if n+count > min(len(symbols), len(t.symbols)) || code+count > 1<<length {
			return 0, false
		}
		t.end[length], t.offset[length] = code+count, n-code
		for ; code < t.end[length]; code, n = code+1, n+1 {
			t.symbols[n] = symbols[n]
			if free := shortBits - length; free >= 0 {
				for i := range 1 << free {
					t.short[code<<free+i] = uint16(length)<<8 | uint16(symbols[n])
				}
			}
		}
		code *= 2
	}
	t.defined = true
	return n, true
}

// long returns the entry for a code that is not in short.
func (t *table) long(window uint64) uint16 {
	for length := shortBits + 1; length <= maxCodeBits; length++ {
		if code := int(window >> (64 - length)); code < t.end[length] {
			return uint16(length)<<8 | uint16(t.symbols[byte(code+t.offset[length])])
		}
	}
	return invalid
}

// symbol reads a code, and leaves at least 40 bits in the window. It returns more than 255 if the
// bits are not a code.
func (r *reader) symbol(t *table) uint {
	r.fill()
	e := t.short[r.window>>(64-shortBits)]
	if e == 0 {
		if e = t.long(r.window); e == invalid {
			return invalid
		}
	}
	r.take(uint(e >> 8))
	return uint(e & 0xff)
}

// codes is a Huffman code for writing: each symbol's bits and their number.
type codes [256]struct{ bits, length uint16 }

// define chooses the code for symbols of these frequencies, and appends it to a table's segment.
func (c *codes) define(segment []byte, frequencies *[256]int) []byte {
	var symbols []byte
	for s, n := range frequencies {
		if n > 0 {
			symbols = append(symbols, byte(s))
		}
	}
	slices.SortStableFunc(symbols, func(a, b byte) int { return cmp.Compare(frequencies[b], frequencies[a]) })
	weights := []int{0} // JPEG reserves the last code, which has only ones
	for _, s := range slices.Backward(symbols) {
		weights = append(weights, frequencies[s])
	}
	lengths := codeLengths(weights)
	for lengths[0] > maxCodeBits { // more even weights give a flatter tree
		for i := range weights {
			weights[i] = weights[i]/2 + 1
		}
		lengths = codeLengths(weights)
	}
	var counts [maxCodeBits]byte
	next := 0 // code, in the top of 16 bits
	for i, s := range symbols {
		length := lengths[len(symbols)-i]
		c[s].bits, c[s].length = uint16(next>>(maxCodeBits-length)), uint16(length)
		next += 1 << (maxCodeBits - length)
		counts[length-1]++
	}
	return append(append(segment, counts[:]...), symbols...)
}

// codeLengths returns the depths in Huffman's tree of at least two rising weights. They fall.
func codeLengths(weights []int) []int {
	n := len(weights)
	nodes, parents := slices.Grow(slices.Clone(weights), n-1), make([]int, 2*n-1)
	leaf, inner := 0, n // the lightest of each kind without a parent
	lightest := func() int {
		next := &inner
		if leaf < n && (inner == len(nodes) || nodes[leaf] <= nodes[inner]) {
			next = &leaf
		}
		parents[*next] = len(nodes)
		*next++
		return nodes[*next-1]
	}
	for range n - 1 {
		sum := lightest() + lightest()
		nodes = append(nodes, sum)
	}
	depths := make([]int, len(nodes))
	for i := len(nodes) - 2; i >= 0; i-- {
		depths[i] = depths[parents[i]] + 1
	}
	return depths[:n]
}
