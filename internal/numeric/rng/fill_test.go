package rng

import "testing"

// TestFill: words come as one by one, wherever a stream stands.
func TestFill(t *testing.T) {
	for begin := range 6 {
		for _, n := range []int{0, 1, 3, 4, 5, 63, 64, 67, 98, 200} {
			one, many := At(1<<40+3, Digits, 1<<33+5, 7), At(1<<40+3, Digits, 1<<33+5, 7)
			one.Skip(begin)
			many.Skip(begin)
			words := make([]uint32, n)
			many.Fill(words)
			for i, got := range words {
				if want := one.Uint32(); got != want {
					t.Fatalf("word %d of %d behind %d is %#x, want %#x", i, n, begin, got, want)
				}
			}
			if one.Uint32() != many.Uint32() {
				t.Errorf("another word follows %d behind %d", n, begin)
			}
		}
	}
}

// TestFillEnds: a stream gives as many words by Fill as one by one.
func TestFillEnds(t *testing.T) {
	const left = 39
	s := At(1, Digits, 2, 3)
	s.Skip(4*blockMask - left)
	s.Fill(make([]uint32, left))
	defer func() {
		if recover() == nil {
			t.Error("a stream without an end")
		}
	}()
	s.Fill(make([]uint32, 1))
}

func BenchmarkFill(b *testing.B) {
	words := make([]uint32, 196)
	for b.Loop() {
		s := At(1, Digits, 2, 3)
		s.Fill(words)
	}
}
