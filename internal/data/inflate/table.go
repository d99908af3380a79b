package inflate

import "math/bits"

const (
	maxCodeBits  = 15
	maxLiterals  = 286 // symbols for literals, the end of a block, and lengths
	maxDistances = 30
)

// These are the numbers of bits that index the first level of each table.
const (
	literalBits  = 11
	distanceBits = 8
	headerBits   = 7
)

// An entry describes a symbol. Bits 0 to 7 count its code and extra bits together, bits 8 to 11 count
// its code bits, and the upper half is its base value. Lengths and distances have no flag.
type entry uint32

const (
	isLiteral entry = 1 << (12 + iota)
	isEnd           // of the block
	isLink          // the base is the offset of a second-level table
	isInvalid
)

func (e entry) size() int { return int(e & 63) }
func (e entry) base() int { return int(e >> 16) }

// value returns the length or distance whose symbol starts at the lowest bit of next.
func (e entry) value(next uint64) int { return e.base() + int(next&(1<<(e&63)-1)>>(e>>8&15)) }

// These are the entries of RFC 1951, section 3.2.5, without their codes.
var literalEntries, distanceEntries = func() (literals [maxLiterals + 2]entry, distances [maxDistances + 2]entry) {
	ranges := func(entries []entry, base entry, perDoubling int) {
		for i := range entries {
			extra := entry(max(0, i/perDoubling-1))
			entries[i] = base<<16 | extra
			base += 1 << extra
		}
	}
	for i := range entry(256) {
		literals[i] = i<<16 | isLiteral
	}
	literals[256] = isEnd
	ranges(literals[257:], 3, 4)
	copy(literals[maxLiterals-1:], []entry{maxMatch << 16, isInvalid, isInvalid})
	ranges(distances[:], 1, 2)
	copy(distances[maxDistances:], []entry{isInvalid, isInvalid})
	return literals, distances
}()

// A table decodes a Huffman code in two levels. Each second-level table is indexed by all remaining
// bits of the longest code, and holds at least two symbols.
type table [1<<literalBits + maxLiterals/2<<(maxCodeBits-literalBits)]entry

// lookup returns the symbol that starts at the lowest bit of next.
func (t *table) lookup(next uint64, firstBits uint) entry {
	e := t[next&(1<<firstBits-1)]
	if e&isLink != 0 {
		e = t[e.base()+int(next&(1<<maxCodeBits-1)>>firstBits)]
	}
	return e
}

// build fills the table for the code lengths of the symbols, and reports whether they form a code.
func (t *table) build(lengths []byte, symbols []entry, firstBits int) bool {
	var counts [maxCodeBits + 1]int
	var byLength [maxCodeBits + 1][len(literalEntries)]uint16
	for symbol, n := range lengths {
		byLength[n][counts[n]] = uint16(symbol)
		counts[n]++
	}
	if !isCode(counts[1:]) {
		return false
	}
	t[0] = isInvalid
	code, free, secondSize := uint16(0), 1<<firstBits, 1<<(maxCodeBits-firstBits)
	for n := 1; n <= maxCodeBits; n++ {
		if n <= firstBits { // shorter codes do not depend on bit n
			copy(t[1<<(n-1):], t[:1<<(n-1)])
		}
		for _, symbol := range byLength[n][:counts[n]] {
			e, index := symbols[symbol]+entry(n<<8|n), int(bits.Reverse16(code))
			code += 1 << (16 - n)
			if n <= firstBits {
				t[index] = e
				continue
			}
			link := &t[index&(1<<firstBits-1)]
			if *link&isLink == 0 {
				*link = entry(free)<<16 | isLink
				free += secondSize
			}
			for i := index >> firstBits; i < secondSize; i += 1 << (n - firstBits) {
				t[link.base()+i] = e
			}
		}
	}
	return true
}

// isCode reports whether counts[i] codes of i+1 bits use every sequence of bits exactly once. Like
// zlib, it also accepts no code at all, and a single code of one bit.
func isCode(counts []int) bool {
	unused, codes := 1, 0
	for _, n := range counts {
		unused = 2*unused - n
		codes += n
	}
	single := codes == 1 && counts[0] == 1
	return unused == 0 || codes == 0 || single
}
