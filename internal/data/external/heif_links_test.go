package external

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// linked returns a file with the photo 1, its gain map 2, their tone map 3, Exif 4 and the alpha channel 5. A link
// is a kind, an item and its targets: "cdsc413".
func linked(links ...string) []byte {
	box := func(kind string, content ...string) string {
		all := strings.Join(content, "")
		return string(binary.BigEndian.AppendUint32(nil, uint32(8+len(all)))) + kind + all
	}
	id := func(n int) string { return string([]byte{0, byte(n)}) }
	const version = "\x00\x00\x00\x00"
	items, references := version+id(5), version
	for i, kind := range []string{"hvc1", "hvc1", "tmap", "Exif", "hvc1"} {
		items += box("infe", "\x02\x00\x00\x00", id(i+1), id(0), kind)
	}
	for _, l := range links {
		content := id(int(l[4]-'0')) + id(len(l)-5)
		for _, to := range l[5:] {
			content += id(int(to - '0'))
		}
		references += box(l[:4], content)
	}
	properties := box("ipco", box("ispe", version, id(0), id(8), id(0), id(8)), box("auxC", version, "urn:mpeg:hevc:2015:auxid:1\x00"))
	return []byte(box("ftyp", "heic", version) + box("meta", version, box("pitm", version, id(1)), box("iinf", items), box("iref", references),
		box("iprp", properties, box("ipma", version, id(0), id(2), id(1), "\x01\x01", id(5), "\x01\x02"))))
}

func TestLinksForOldLibheif(t *testing.T) {
	for links, want := range map[string]string{
		"auxl21 cdsc41 dimg312":                  "", // which it accepts
		"auxl213 cdsc413 dimg312":                "[]",
		"cdsc43 dimg125":                         "[{dimg 1 2} {dimg 1 5}]",
		"auxl531 thmb213 cdsc413 dimg312 prem15": "[{auxl 5 1} {prem 1 5}]",
	} {
		file := linked(strings.Fields(links)...)
		h, err := headerOf(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, program := range []Program{magick6, heifConvert} {
			edited := process{program: program, header: h}.edited(file)
			f := heif{file: bytes.NewReader(edited), properties: map[int64][]property{}}
			f.read(firstOf(boxes(f.file, 0, int64(len(edited))), "meta"))
			again, err := f.header()
			shown := slices.ContainsFunc(f.images[1:], func(m item) bool { return !m.hidden })
			if want == "" && h.relinks != nil || want != "" && (fmt.Sprint(f.links) != want || shown) || err != nil || again.alpha != h.alpha || again.relinks != nil {
				t.Errorf("%s for %v: %v, %+v, %v; want %s", links, program, f.links, again, err, want)
			}
		}
	}
}
