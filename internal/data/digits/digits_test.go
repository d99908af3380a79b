package digits

import "testing"

func BenchmarkDrawDigit(b *testing.B) {
	pixels := make([]byte, Size)
	for i := 0; b.Loop(); i++ {
		Draw(0, i, pixels)
	}
}
