package inflate

// adler is the state of an Adler-32 checksum. hash/adler32 has no vector instructions, and takes
// longer than the decompression of a screenshot.
type adler struct{ low, high uint32 }

func (a adler) sum() uint32 { return a.high<<16 | a.low }

func (a *adler) add(b []byte) {
	const modulus, maxRun = 65521, 5536 // the sums of a run fit into 32 bits
	for len(b) > 0 {
		run := b[:min(len(b), maxRun)]
		b = b[len(run):]
		done := a.addVectors(run)
		low, high := a.low, a.high
		for _, v := range run[done:] {
			low += uint32(v)
			high += low
		}
		*a = adler{low % modulus, high % modulus}
	}
}
