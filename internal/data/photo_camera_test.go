package data_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/imagefile"
	"convoy/internal/data/photo"
	"convoy/internal/data/resize"
	"convoy/internal/test/datafiles"
)

// readings returns a file's pixels by both decoders, and as a whole and a reduced photo.
func readings(t *testing.T, file string) []byte {
	t.Helper()
	m, err := imagefile.Decode([]byte(file), imagefile.Options{})
	var own resize.Planes
	if err == nil {
		err = photo.Read(&own, []byte(file), 3, imagefile.None)
	}
	if err != nil {
		t.Fatal(err)
	}
	return slices.Concat(m.Pixels, own.Pixels, decoded(t, encoded(t, []byte(file), 99)).Pixels, encoded(t, []byte(file), 9))
}

var cameraSamples = []string{"standard-tables", "restarts", "progressive", "progressive-restarts", "grey", "cmyk"}

func TestCompleteCameraFiles(t *testing.T) {
	for _, name := range cameraSamples {
		whole := string(sample(t, name))
		open := whole[:len(whole)-2]
		with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(open) }
		files := map[string]string{
			"no end":            open,
			"half an end":       open + "\xff",
			"Samsung's trailer": open + strings.Repeat("\x00", 64) + "SEFT",
			"video as the end":  open + "ftyp\xff\xd3" + string(datafiles.Noise(3000)),
			"video after it":    whole + "ftyp" + string(datafiles.Noise(3000)),
			"second image":      open + string(sample(t, "half")),
			"last restart":      open + "\xff\xd5",
			"stray bytes":       with("\xff\xdb", "abc\xff\x00\xff\xff\xdb"),
			"stray markers":     with("\xff\xda", "\xff\x01\xff\xd3\xff\xe5\x00\x00\xff\xda"),
			"fill bytes":        with("\xff\xd1", "\xff\xff\xff\xd1"),
			"odd restarts":      with("\xff\xd0", "\xff\xd4", "\xff\xd1", "\xff\xd1\xff\xd1"),
		}
		if name == "standard-tables" || name == "restarts" {
			tables := strings.Index(whole, "\xff\xc4")
			files["Motion-JPEG"] = whole[:tables] + whole[tables+432:]
			files["odd scan"] = with("\x03\x11\x00\x3f\x00", "\x03\x11\x00\x00\x00")
			files["equal components"] = with("\x02\x11\x01\x03\x11\x01", "\x01\x11\x01\x01\x11\x01", "\x02\x11\x03\x11", "\x01\x11\x01\x11")
		}
		for quirk, file := range files {
			t.Run(name+"/"+quirk, func(t *testing.T) {
				if !bytes.Equal(readings(t, file), readings(t, whole)) {
					t.Error("other pixels than without the quirk")
				}
			})
		}
	}
}

func TestCutCameraFilesAreRefused(t *testing.T) {
	for _, name := range cameraSamples {
		whole := sample(t, name)
		for n := bytes.Index(whole, []byte("\xff\xda")); n < len(whole)-2; n++ {
			if n%7 != 0 && whole[n] != 0xff && n < len(whole)-8 { // all ends of scans are tried
				continue
			}
			for _, zeros := range []int{0, 4000} {
				if zeros > 0 && n > len(whole)-32 { // within the last block, a zero or two may give a valid file
					continue
				}
				if _, err := photo.Encode(slices.Concat(whole[:n], make([]byte, zeros)), 9, imagefile.None); err == nil {
					t.Errorf("%s: %d of %d bytes are read, with %d zeros", name, n, len(whole), zeros)
				}
			}
		}
	}
}
