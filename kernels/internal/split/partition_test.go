package split

import "testing"

func TestPartition(t *testing.T) {
	for n := 1; n < 40; n++ {
		for limit := 1; limit < 12; limit++ {
			p := EvenPartition(n, limit)
			at := 0
			for i := range p.NumParts {
				from, size := p.Part(i)
				if from != at || size < 1 || size > limit || size > p.MaxPartLength() || p.PartStartingAt(from) != i {
					t.Fatalf("part %d of %+v is %d long from %d", i, p, size, from)
				}
				at += size
			}
			if at != n {
				t.Fatalf("%+v ends at %d", p, at)
			}
		}
	}
}
