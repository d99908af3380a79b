package rng

// group is how many blocks are computed at a time.
const group = 16

// Fill sets words to what as many calls of Uint32 return, in less time.
func (s *Stream) Fill(words []uint32) {
	for len(words) > 0 && s.used < 4 {
		words[0], words = s.Uint32(), words[1:]
	}
	var some [4 * group]uint32
	for len(words) >= 4 {
		blocks := min(group, len(words)/4)
		if int(s.counter[0]&blockMask)+group > blockMask {
			break // it may end here
		}
		philoxGroup(&some, s.counter, s.key)
		s.counter[0] += uint32(blocks)
		words = words[copy(words, some[:4*blocks]):]
	}
	for i := range words {
		words[i] = s.Uint32()
	}
}

// philoxBlocks is the definition of philoxGroup: the blocks of a counter and the ones
// after it.
func philoxBlocks(words *[4 * group]uint32, counter [4]uint32, key [2]uint32) {
	for i := range group {
		block := philox(counter, key)
		copy(words[4*i:], block[:])
		counter[0]++
	}
}
