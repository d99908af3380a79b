package commands

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/test/datafiles"
)

// deepImages writes 16 images of two classes. file gets 16 × 16 values from 0 to 4,095: noise, with a bar for each class.
func deepImages(t *testing.T, dir, ending string, file func(i int, values []int) []byte) {
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 16 {
		values := make([]int, 16*16)
		for at := range values {
			if values[at] = 500 + r.IntN(1000); at/64 == 1+i%2 {
				values[at] += 2500
			}
		}
		path := filepath.Join(dir, fmt.Sprint("class", i%2), fmt.Sprint(i, ending))
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		} else if err := os.WriteFile(path, file(i, values), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// radiographs writes MONOCHROME1 files of 12 bits or more.
func radiographs(t *testing.T, dir string, bits int) {
	const photometric, bitsStored, highBit = 0x00280004, 0x00280101, 0x00280102
	deepImages(t, dir, ".dcm", func(_ int, values []int) []byte {
		for at, v := range values {
			values[at] = 1<<bits - 1 - v<<(bits-12)
		}
		return datafiles.NewDICOM(16, 16, values...).Text(photometric, "CS", "MONOCHROME1").Words(bitsStored, "US", bits).Words(highBit, "US", bits-1).File()
	})
}

func pgm(values []int) []byte {
	file := []byte("P5 16 16 65535\n")
	for _, v := range values {
		file = binary.BigEndian.AppendUint16(file, uint16(v))
	}
	return file
}

func TestAModelKnowsItsTrainingFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	radiographs(t, "fifteen", 15)
	radiographs(t, "twelve", 12)
	deepImages(t, "bare", ".pgm", func(_ int, values []int) []byte { return pgm(values) })
	says(t, 0, "data import fifteen -o imported")
	says(t, 0, briefly+"imported --out run")
	says(t, 0, "model export run --with-preprocessing -o m.onnx", "`v = 32767 - v`")
	says(t, 0, "model export run -o m.safetensors", "`v = 32767 - v`")
	says(t, 2, "model predict m.safetensors twelve", "the depth is 12 bits", "--intensity 500:4000")
	says(t, 2, "model predict run bare", "`v = 32767 - v`")
	for _, line := range []string{"model predict run fifteen", "model predict run twelve --intensity 500:4000"} {
		if code, _, stderr := ran(t, strings.Fields(line)...); code != 0 || strings.Contains(stderr, "warning") {
			t.Errorf("%s exits with %d:\n%s", line, code, stderr)
		}
	}
	says(t, 2, briefly+"twelve --weights run --set data.copies=ignore", "the depth is 12 bits", "--intensity full")
	says(t, 2, briefly+"twelve --weights run --out blank", "copies of 1 picture", "--intensity")
	says(t, 0, briefly+"twelve --weights run --intensity 500:4000 --out tuned")
	says(t, 2, "model eval run --data twelve", "makes the image blank", "--intensity 500:4000")
	radiographs(t, "fourteen", 14) // which the window only darkens
	says(t, 0, "model predict run fourteen", "the depth is 14 bits")
	other := covered(t, "model eval run --data fourteen", "other_values")
	if _, stdout, _ := ran(t, strings.Fields("model eval run --data fourteen -o json"+advisedFlags(other[0]))...); !strings.Contains(stdout, "accuracy") || strings.Contains(stdout, "other_values") {
		t.Errorf("with the advised flag: %s", stdout)
	}
}

func TestFlattenedImagesAreNotDuplicates(t *testing.T) {
	t.Chdir(t.TempDir())
	deepImages(t, "set", ".pgm", func(_ int, values []int) []byte {
		for at, v := range values {
			if values[at] = 30_000 + v/50; at%16 < 3 {
				values[at] = 0
			}
		}
		return pgm(values)
	})
	_, stdout, stderr := ran(t, strings.Fields("data check set --intensity 0:60000")...)
	if all := stdout + stderr; strings.Contains(all, "keep one") || !strings.Contains(all, "hardly any shades") {
		t.Errorf("with a bad window:\n%s", all)
	}
	says(t, 0, "data check set", "fill value 0")
}
