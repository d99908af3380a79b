package inflate

// symbolsGeneric decodes literals and matches until the block ends, the output reaches limit, or the
// input needs a refill. It returns the next state.
func (r *Reader) symbolsGeneric(limit int) state {
	bit, at, after := r.bit, r.written, inSymbols
	for at < limit && bit>>3 < r.safe {
		next := r.peek(bit) // a match has at most 48 bits
		e := r.literals.lookup(next, literalBits)
		bit += e.size()
		if e&isLiteral != 0 {
			r.output[at] = byte(e.base())
			at++
			if e = r.literals.lookup(next>>e.size(), literalBits); e&isLiteral != 0 {
				bit += e.size()
				r.output[at] = byte(e.base())
				at++
			}
			continue
		}
		if e&isEnd != 0 {
			after = atHeader
			break
		}
		end := at + e.value(next)
		next >>= e.size()
		d := r.distances.lookup(next, distanceBits)
		bit += d.size()
		from := at - d.value(next)
		if (e|d)&isInvalid != 0 || from < 0 {
			return damaged
		}
		if length := end - at; length <= min(16, at-from) {
			word := [16]byte(r.output[from:])
			*(*[16]byte)(r.output[at:]) = word
			at = end
		}
		for at < end { // a match that overlaps itself doubles with each copy
			at += copy(r.output[at:end], r.output[from:at])
		}
	}
	r.bit, r.written = bit, at
	return after
}
