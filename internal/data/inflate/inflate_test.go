package inflate

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"hash/adler32"
	"io"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/property"
)

// sample returns n bytes with matches of all distances and lengths, and literals with long codes.
func sample(seed uint64, n int) []byte {
	r := rand.New(rand.NewPCG(seed, 0))
	b, spread, literals := []byte{0}, r.IntN(9), 1<<r.IntN(10)
	for len(b) < n {
		for range r.IntN(literals + 1) {
			b = append(b, byte(bits.TrailingZeros64(r.Uint64())<<spread|r.IntN(1<<spread)))
		}
		distance := 1 + r.IntN(min(len(b), 1<<r.IntN(16)))
		for range r.IntN(1 << r.IntN(10)) {
			b = append(b, b[len(b)-distance])
		}
	}
	return b[:n]
}

func compress(t rapid.TB, plain []byte, level int) []byte {
	var b bytes.Buffer
	w, err := zlib.NewWriterLevel(&b, level)
	if err != nil {
		t.Fatal(err)
	}
	_, err = w.Write(plain)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// check compares r with compress/zlib, and reports whether both accept the stream. r gets the
// stream in parts of a size, and returns its content in rows of a size.
func check(t rapid.TB, r *Reader, stream []byte, part, row int) bool {
	var want, got []byte
	source := bytes.NewReader(stream)
	z, err := zlib.NewReader(source)
	if err == nil {
		want, err = io.ReadAll(z)
	}
	const dictionary = 0x20
	valid := err == nil && source.Len() == 0 && stream[1]&dictionary == 0
	parts := bytes.NewBuffer(stream)
	r.Reset(func() []byte { return parts.Next(part) })
	for ; row > 0; row /= 2 {
		for b := r.Next(row); b != nil; b = r.Next(row) {
			got = append(got, b...)
		}
	}
	if complete := r.Complete(); complete != valid {
		t.Fatalf("complete is %v, and compress/zlib leaves %d bytes with the error %v", complete, source.Len(), err)
	}
	if valid && !bytes.Equal(got, want) {
		t.Fatalf("%d bytes differ from compress/zlib's %d", len(got), len(want))
	}
	return valid
}

func TestStreams(t *testing.T) {
	r := new(Reader)
	property.Check(t, func(t *rapid.T) {
		size := rapid.SampledFrom([]int{0, 1, 40, 700, 20_000, outputSize + history}).Draw(t, "size")
		stream := compress(t, sample(rapid.Uint64().Draw(t, "seed"), size), rapid.IntRange(-2, 4).Draw(t, "level"))
		part, row := rapid.IntRange(1, 3*inputSize).Draw(t, "part"), rapid.IntRange(1, MaxNext).Draw(t, "row")
		check(t, r, stream, part, row)
		check(t, r, append(stream, 0), part, row)
	})
}

func TestEveryCutAndFlippedBit(t *testing.T) {
	r := new(Reader)
	for level := zlib.HuffmanOnly; level <= zlib.BestSpeed; level++ {
		for _, size := range []int{20, 150} {
			stream := compress(t, sample(uint64(level+size), size), level)
			for i := range stream {
				check(t, r, stream[:i], 7, 50)
				for bit := range 8 {
					flipped := slices.Clone(stream)
					flipped[i] ^= 1 << bit
					check(t, r, flipped, 7, 50)
				}
			}
		}
	}
}

// bitWriter writes streams that compress/zlib does not write.
type bitWriter struct {
	stream []byte
	bits   int
}

func (w *bitWriter) number(v, n int) {
	for i := range n {
		if w.bits%8 == 0 {
			w.stream = append(w.stream, 0)
		}
		w.stream[w.bits/8] |= byte(v >> i & 1 << (w.bits % 8))
		w.bits++
	}
}

// symbol writes the canonical Huffman code of a symbol.
func (w *bitWriter) symbol(lengths []int, symbol int) {
	code := uint16(0)
	for other, n := range lengths {
		if n > 0 && n<<9+other < lengths[symbol]<<9+symbol {
			code += 1 << (16 - n)
		}
	}
	w.number(int(bits.Reverse16(code)), lengths[symbol])
}

// deepCode returns the lengths of a random complete code in which many codes are long.
func deepCode(r *rand.Rand, symbols int) []int {
	lengths := []int{1, 1}
	for len(lengths) < symbols {
		if i := min(r.IntN(4*len(lengths)), len(lengths)-1); lengths[i] < maxCodeBits {
			lengths[i]++
			lengths = append(lengths, lengths[i])
		}
	}
	r.Shuffle(symbols, func(i, j int) { lengths[i], lengths[j] = lengths[j], lengths[i] })
	return lengths
}

// deepStream returns one block whose symbols ignore their code lengths, so that matches have up to 48 bits.
func deepStream(r *rand.Rand, size int) []byte {
	literals, distances := deepCode(r, maxLiterals), deepCode(r, maxDistances)
	w := bitWriter{[]byte{0x78, 0x01}, 16}
	w.number(0b101, 3) // the last block, dynamic
	w.number(maxLiterals-257, 5)
	w.number(maxDistances-1, 5)
	w.number(15, 4)
	w.number(0, 9) // no repeats
	header := slices.Repeat([]int{4}, 16)
	for _, n := range header {
		w.number(n, 3)
	}
	for _, n := range slices.Concat(literals, distances) {
		w.symbol(header, n)
	}
	var plain []byte
	for len(plain) < size {
		l, d := 257+r.IntN(maxLiterals-257), r.IntN(maxDistances)
		length, distance := literalEntries[l], distanceEntries[d]
		longer, further := r.IntN(1<<length.size()), r.IntN(1<<distance.size())
		if r.IntN(2) == 0 || distance.base()+further > len(plain) {
			v := r.IntN(256)
			w.symbol(literals, v)
			plain = append(plain, byte(v))
			continue
		}
		w.symbol(literals, l)
		w.number(longer, length.size())
		w.symbol(distances, d)
		w.number(further, distance.size())
		for range length.base() + longer {
			plain = append(plain, plain[len(plain)-distance.base()-further])
		}
	}
	w.symbol(literals, 256)
	return binary.BigEndian.AppendUint32(w.stream, adler32.Checksum(plain))
}

func TestLongCodes(t *testing.T) {
	r, random := new(Reader), rand.New(rand.NewPCG(1, 2))
	for i := range 5 {
		if !check(t, r, deepStream(random, 2*outputSize), 1000, MaxNext>>i) {
			t.Fatalf("stream %d is rejected", i)
		}
	}
}

func TestChecksumDoesNotOverflow(t *testing.T) {
	check(t, new(Reader), compress(t, bytes.Repeat([]byte{0xff}, 1<<20), zlib.BestSpeed), 100, MaxNext)
}

func FuzzReader(f *testing.F) {
	for level := zlib.HuffmanOnly; level <= zlib.BestSpeed; level++ {
		f.Add(compress(f, sample(1, 30), level))
		f.Add(compress(f, sample(2, 900), level))
	}
	f.Add(deepStream(rand.New(rand.NewPCG(1, 2)), 900))
	r := new(Reader)
	f.Fuzz(func(t *testing.T, stream []byte) {
		check(t, r, stream, 100, 1000)
		// A wrong checksum hides all other differences, so also try the checksum that r expects.
		blocks := slices.Clone(stream[:max(0, len(stream)-4)])
		check(t, r, binary.BigEndian.AppendUint32(blocks, r.checksum.sum()), 100, 1000)
	})
}
