package imagefile

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/data/pngfile"
	"convoy/internal/test/property"
	"convoy/job"
)

// A pngKind is a colour type with its samples a pixel, and a bit depth.
type pngKind struct{ colourType, samples, depth int }

var pngKinds = []pngKind{
	{0, 1, 1}, {0, 1, 2}, {0, 1, 4}, {0, 1, 8}, {0, 1, 16}, {2, 3, 8}, {2, 3, 16}, {3, 1, 1}, {3, 1, 2}, {3, 1, 4}, {3, 1, 8}, {4, 2, 8}, {4, 2, 16}, {6, 4, 8}, {6, 4, 16},
}

// chunks returns the types and bodies of the chunks of a random, well-formed file.
func (k pngKind) chunks(t rapid.TB, seed uint64, width, height int) [][]byte {
	r := rand.New(rand.NewPCG(seed, 0))
	values := []int{1, 2, 5, 256}[r.IntN(4)] // few values give ties in filters, and match tRNS
	noise := func(head []byte, n int) []byte {
		for range n {
			head = append(head, byte(255+r.IntN(values)))
		}
		return head
	}
	interlace := r.IntN(2)
	header := binary.BigEndian.AppendUint64([]byte("IHDR"), uint64(width)<<32|uint64(height))
	chunks := [][]byte{append(header, byte(k.depth), byte(k.colourType), 0, 0, byte(interlace)), []byte("tEXta\x00b")}
	transparent := 2 * k.samples
	if k.colourType == 3 {
		chunks = append(chunks, noise([]byte("PLTE"), 3+3*r.IntN(1<<k.depth)))
		transparent = r.IntN(257)
	}
	if k.colourType < 4 && r.IntN(2) == 0 {
		chunks = append(chunks, noise([]byte("tRNS"), transparent))
	}
	var rows []byte
	for _, size := range passSizes(width, height, interlace*3) {
		for y := 0; y < size[1] && size[0] > 0; y++ {
			rows = noise(append(rows, byte(r.IntN(5))), (size[0]*k.samples*k.depth+7)/8)
		}
	}
	var stream bytes.Buffer
	compressor.Reset(&stream)
	_, err := compressor.Write(rows)
	if err := errors.Join(err, compressor.Close()); err != nil {
		t.Fatal(err)
	}
	for size := stream.Len(); stream.Len() > 0; {
		chunks = append(chunks, append([]byte("IDAT"), stream.Next(r.IntN(size))...))
	}
	return append(chunks, []byte("IEND"))
}

var compressor = zlib.NewWriter(nil)

// passSizes returns the width and height of each pass. Adam7 halves an image three times.
func passSizes(width, height, halvings int) [][2]int {
	if halvings == 0 {
		return [][2]int{{width, height}}
	}
	return append(passSizes((width+1)/2, (height+1)/2, halvings-1), [2]int{width / 2, (height + 1) / 2}, [2]int{width, height / 2})
}

// joinChunks returns a file in which the lengths and checksums of the chunks are right.
func joinChunks(chunks [][]byte) []byte {
	b := []byte("\x89PNG\r\n\x1a\n")
	for _, chunk := range chunks {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(chunk)-4)), chunk...)
		b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(chunk))
	}
	return b
}

// checkPNG compares the samples, pixels and errors of a file with the results of image/png.
func checkPNG(t rapid.TB, content []byte) {
	found, h, err := open(fileOf(content))
	if err != nil || found.name != "PNG" || h.Height*h.Width > 1<<17 {
		return
	}
	same := func(what string, got, want any, gotErr, wantErr error) {
		if fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
			t.Fatalf("%s: error %v, want %v", what, gotErr, wantErr)
		}
		if gotErr == nil && !reflect.DeepEqual(got, want) {
			t.Fatalf("the %s differ from image/png's", what)
		}
	}
	o := Options{Background: White, Values: job.Values{Intensity: job.Intensity{Full: true}}}
	got := new(Image)
	got.Depth = h.Depth
	gotErr := found.fill(got, content, o)
	m, err := decodePNG(content)
	if err != nil {
		same("pixels", nil, nil, gotErr, wrong("PNG", err))
		return
	}
	want, wantErr := Of(m, o)
	got.Header = want.Header
	same("pixels", got, want, gotErr, wantErr)
	for _, bands := range []job.Bands{{}, {4, 1}} {
		got, gotErr := pngSamples(content, bands)
		want, wantErr := samplesOf(m, bands)
		same("samples", got, want, gotErr, wantErr)
	}
}

func checkWellFormedPNG(t rapid.TB, chunks [][]byte) {
	content := joinChunks(chunks)
	if pngfile.Decode(content) == nil {
		t.Fatal("the fast decoder declines a well-formed file")
	}
	checkPNG(t, content)
}

func TestPNGMatchesStandardLibrary(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		seed, width, height := rapid.Uint64().Draw(t, "seed"), rapid.IntRange(1, 140).Draw(t, "width"), rapid.IntRange(1, 12).Draw(t, "height")
		for _, kind := range pngKinds {
			checkWellFormedPNG(t, kind.chunks(t, seed, width, height))
		}
	})
}

func TestPNGWithTheLongestRows(t *testing.T) {
	checkWellFormedPNG(t, pngKind{6, 4, 16}.chunks(t, 1, MaxSide, 4))
}

func TestLargePNGThroughWindows(t *testing.T) {
	for seed, kind := range []pngKind{{0, 1, 16}, {2, 3, 16}, {6, 4, 16}} {
		content := joinChunks(kind.chunks(t, uint64(seed), 300, 300/kind.samples))
		m, err := decodePNG(content)
		if err != nil {
			t.Fatal(err)
		}
		for _, w := range []job.Intensity{{Full: true}, {Low: 900.5, High: 40_000}, {High: 510}, {Low: 70_000, High: 80_000}} {
			o := Options{Background: Black, Values: job.Values{Intensity: w}}
			got, gotErr := Decode(content, o)
			want, wantErr := Of(m, o)
			if err := errors.Join(gotErr, wantErr); err != nil {
				t.Fatal(err)
			}
			if got.Header = want.Header; !reflect.DeepEqual(got, want) {
				t.Errorf("%+v through %v differs from the image in memory", kind, w)
			}
		}
	}
}

func TestPNGWithDamagedBytes(t *testing.T) {
	for seed, kind := range pngKinds {
		content := joinChunks(kind.chunks(t, uint64(seed), 3, 2))
		checkPNG(t, append(content, 0))
		for i := range content {
			checkPNG(t, content[:i])
			checkPNG(t, slices.Concat(content[:i], []byte{content[i] ^ 1}, content[i+1:]))
		}
	}
}

func TestPNGWithIrregularChunks(t *testing.T) {
	others := [][]byte{[]byte("PLTEabc"), []byte("PLTE"), []byte("tRNSab"), []byte("tRNSabcdef"), []byte("tRNS"), []byte("IDAT")}
	for seed, kind := range pngKinds {
		chunks := kind.chunks(t, uint64(seed), 3, 2)
		for i, chunk := range chunks {
			replace := func(with ...[]byte) { checkPNG(t, joinChunks(slices.Concat(chunks[:i], with, chunks[i+1:]))) }
			replace()
			replace(chunk[:len(chunk)-1])
			replace(append(chunk, 0))
			for _, other := range slices.Concat(chunks, others) {
				replace(other, chunk)
			}
			for at, v := range chunk[:min(len(chunk), 20)] {
				replace(slices.Concat(chunk[:at], []byte{v ^ 1}, chunk[at+1:]))
			}
		}
	}
}

// FuzzPNG changes chunks instead of files, because wrong checksums would hide all other changes.
func FuzzPNG(f *testing.F) {
	separator := []byte("<|>")
	for seed, kind := range pngKinds {
		f.Add(bytes.Join(kind.chunks(f, uint64(seed), 33, 3), separator))
	}
	f.Fuzz(func(t *testing.T, chunks []byte) { checkPNG(t, joinChunks(bytes.Split(chunks, separator))) })
}
