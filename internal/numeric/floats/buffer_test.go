package floats

import (
	"slices"
	"testing"
)

func TestBuffer(t *testing.T) {
	defer Keep()()
	first := GetBuffer(1000000)
	if len(first.Floats) != 1000000 {
		t.Fatalf("%d floats, want 1000000", len(first.Floats))
	}
	first.Retain()
	first.Release()
	if other := GetBuffer(1000000); other == first {
		t.Fatal("a buffer with a user was reused")
	}
	first.Release()
	for _, n := range []int{1000001, 499999} {
		if other := GetBuffer(n); other == first || len(other.Floats) != n {
			t.Fatalf("a buffer of 1000000 floats was reused for %d", n)
		}
	}
	for _, n := range []int{500000, 1000000} {
		again := GetBuffer(n)
		if again != first || len(again.Floats) != n {
			t.Errorf("a free buffer of 1000000 floats was not reused for %d", n)
		}
		again.Release()
	}
	var none *Buffer
	none.Retain()
	none.Release()
}

func TestChunksAreReused(t *testing.T) {
	defer Keep()()
	const n = 1 << 17
	vector := GetBuffer(1 << 20)
	vector.Release()
	room := freeChunkBytes / (4 * (n + chunkSlack))
	var chunks []*Buffer
	for range room + 1 {
		chunks = append(chunks, GetBuffer(n))
	}
	for _, b := range chunks {
		b.Release()
	}
	for i, want := range slices.Backward(chunks[:room]) {
		if b := GetBuffer(n - 100 + i); b != want || len(b.Floats) != n-100+i {
			t.Fatalf("chunk %d was not reused for %d floats", i, n-100+i)
		}
	}
	if slices.Contains(chunks, GetBuffer(n)) {
		t.Error("more than freeChunkBytes were kept")
	}
	if GetBuffer(1<<20) != vector {
		t.Error("chunks displaced a vector")
	}
}

func TestChunkCapacity(t *testing.T) {
	for n := range maxChunk + 1 {
		if size := chunkCapacity(n); size < n || size > min(maxChunk, n+n/4+2*chunkSlack) {
			t.Fatalf("capacity %d for %d floats", size, n)
		}
	}
}

// A job that ends leaves the others their free buffers.
func TestKeep(t *testing.T) {
	first, second := Keep(), Keep()
	b := GetBuffer(1000)
	b.Release()
	first()
	if again := GetBuffer(1000); again != b {
		t.Error("the end of one job dropped the buffers of the other")
	}
	b.Release()
	second()
	if again := GetBuffer(1000); again == b {
		t.Error("a buffer was kept after the last job")
	}
}

func TestReleasedTwice(t *testing.T) {
	defer Keep()()
	b := GetBuffer(3)
	b.Release()
	defer func() {
		if recover() == nil {
			t.Error("a second Release by the only user did not panic")
		}
	}()
	b.Release()
}

func TestFreeIsBounded(t *testing.T) {
	const count = 16
	for bytes, want := range map[int]int{freeBytes / 8: 8, freeBytes: maxLong} {
		drop := Keep()
		var buffers []*Buffer
		for range count {
			buffers = append(buffers, GetBuffer(bytes/4))
		}
		for _, b := range buffers {
			b.Release()
		}
		if n := len(free.buffers); n != want {
			t.Errorf("%d free buffers of %d bytes, want %d", n, bytes, want)
		}
		if !slices.Equal(free.buffers, buffers[count-want:]) {
			t.Errorf("the free buffers of %d bytes are not the newest", bytes)
		}
		drop()
	}
}

func TestMake(t *testing.T) {
	for _, n := range []int{0, 1, 1 << 20, 3<<20 + 5} {
		v := Make(n)
		if len(v) != n {
			t.Fatalf("%d floats, want %d", len(v), n)
		}
		for i := range v {
			if v[i] != 0 {
				t.Fatalf("element %d of %d is %g", i, n, v[i])
			}
			v[i] = 1
		}
	}
}
