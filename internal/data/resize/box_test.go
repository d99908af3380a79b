package resize

import (
	"bytes"
	"testing"

	"convoy/digest"
	"convoy/internal/test/datafiles"
)

func boxOf(s *Scaler, src Planes, b Box, height, width int, f Filter) []byte {
	var dst Planes
	dst.Reshape(src.Channels, height, width)
	s.Box(dst, src, b, f)
	return dst.Pixels
}

// The digests are those of Pillow 13's crop(box).resize(size, filter).
func TestBoxesArePillows(t *testing.T) {
	src, s := Planes{datafiles.Rings(3, 83, 131), 3, 83, 131}, new(Scaler)
	for f, want := range map[Filter]string{
		Bilinear: "61552e13ecab4937bd35726a8031dc40ea26dce04fb23e79dd593024d0127809",
		Bicubic:  "4f94860b11dfe9aff59d4255b6c15f1f2758499d531f2443a42e49a176b1b811",
	} {
		var all []byte
		for _, c := range [][6]int{
			{0, 0, 83, 131, 32, 50},
			{0, 0, 83, 131, 224, 224},
			{5, 9, 61, 47, 61, 90},
			{80, 3, 3, 128, 7, 5},
			{11, 130, 70, 1, 1, 9},
			{2, 2, 50, 50, 50, 50},
			{0, 0, 83, 131, 1, 1},
		} {
			all = append(all, boxOf(s, src, Box{c[0], c[1], c[2], c[3]}, c[4], c[5], f)...)
		}
		if got := digest.Of(all).String(); got != want {
			t.Errorf("filter %d: digest %s, want %s", f, got, want)
		}
	}
}

func TestPartOfAPlane(t *testing.T) {
	src, s := Planes{datafiles.Noise(40 * 50), 1, 40, 50}, new(Scaler)
	whole := boxOf(s, src, Box{0, 0, 40, 50}, 30, 70, Bicubic)
	part := make([]byte, 9*20)
	s.Plane(part, 20, src.Pixels, 50, Axis{Count: 40, To: 30, Skip: 12, Keep: 9}, Axis{Count: 50, To: 70, Skip: 33, Keep: 11}, Bicubic)
	for y := range 9 {
		if want := append(bytes.Clone(whole[(12+y)*70+33:][:11]), make([]byte, 9)...); !bytes.Equal(part[y*20:][:20], want) {
			t.Errorf("row %d is %v, want %v", y, part[y*20:][:20], want)
		}
	}
}

func BenchmarkBox(b *testing.B) {
	src, s := Planes{datafiles.Noise(3 * 256 * 384), 3, 256, 384}, new(Scaler)
	dst := Planes{make([]byte, 3*224*224), 3, 224, 224}
	b.ReportAllocs()
	for b.Loop() {
		s.Box(dst, src, Box{0, 60, 256, 256}, Bicubic)
	}
}
