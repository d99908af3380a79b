package formats_test

import (
	"fmt"
	"image"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/check"
	"convoy/internal/data/core"
	"convoy/internal/data/imagefile"
	"convoy/internal/notice"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func TestLostPartsAreTold(t *testing.T) {
	dir := datafiles.Write(t, pets(t, "{pet}/{n}.png", 6, petFiles{"cat/stack.pgm": []byte("P5 2 2 255 abcdP5 2 2 255 efgh")}))
	if notes := mustOpen(t, dir, data.Options{}).Notes; !strings.Contains(fmt.Sprint(notes), "in 1 of 7 images, such as cat/stack.pgm, only the first of several pages") {
		t.Errorf("notes %q", notes)
	}
	e, err := data.Examine(t.Context(), "x", dir, data.Options{})
	if err != nil || !slices.ContainsFunc(e.Findings, func(f core.Finding) bool {
		return f.Kind == check.PartlyRead && f.Cases[0].Detail == "cat/stack.pgm"
	}) {
		t.Errorf("%+v, %v", e.Findings, err)
	}
}

func TestPagesAsBandsAreTold(t *testing.T) {
	const channels, volume, plain = "ImageJ=1\nchannels=2\n", "ImageJ=1\nslices=2\n", "a remark"
	for _, c := range []struct {
		descriptions [2]string
		want         notice.Weight
		says         string
	}{
		{[2]string{channels, channels}, "", ""},
		{[2]string{plain, plain}, notice.Note, "2 pages of 3×3 pixels"},
		{[2]string{volume, volume}, notice.Caution, "calls slices"},
		{[2]string{channels, plain}, notice.Caution, "does not describe in 6 images"},
		{[2]string{channels, volume}, notice.Grave, "channels in 6 images"},
	} {
		files := petFiles{}
		for i := range 12 {
			page := datafiles.TIFFPage{Width: 3, Pixels: append(make([]byte, 8), byte(20*i)), Tags: map[uint16]any{270: c.descriptions[i%2]}}
			files[fmt.Sprintf("%c/%d.tif", 'a'+i/6, i)] = datafiles.TIFF(page, page)
		}
		dir := datafiles.Write(t, files)
		set := mustOpen(t, dir, data.Options{Layout: job.Layout{Bands: "2"}})
		told := slices.Concat(core.NotesOf(set), core.CautionsOf(set.Warnings)).Named("pages_as_bands")
		if c.want == "" && len(told) > 0 || c.want != "" && (len(told) != 1 || told[0].Weight != c.want || !strings.Contains(told[0].Text, c.says)) {
			t.Errorf("%q: %v", c.descriptions, told)
		}
		set, err := data.Open("some", dir)
		if declared := c.descriptions == [2]string{channels, channels}; declared && (err != nil || set.Manifest.Values.Bands != job.Bands{1, 2}) {
			t.Errorf("declared channels are not read: %v", err)
		} else if !declared {
			datafiles.CheckError(t, err, []string{"--bands 1,2", "only the first"})
		}
		for _, o := range []data.Options{{Recorded: true}, {Rules: job.FirstDataRules}} {
			if m := mustOpen(t, dir, o).Manifest; m.Channels != 1 {
				t.Errorf("%q: a stored job gets %d channels", c.descriptions, m.Channels)
			}
		}
	}
}

func TestNarrowPagesAreReadWithAGraveCaution(t *testing.T) {
	files := petFiles{}
	for i := range 12 {
		page := datafiles.TIFFPage{Width: 2, Pixels: append(make([]byte, 5), byte(20*i))}
		files[fmt.Sprintf("%c/%d.tif", 'a'+i/6, i)] = datafiles.TIFF(page, page, page)
	}
	dir := datafiles.Write(t, files)
	for _, bands := range []string{"1", "2"} {
		told := core.CautionsOf(mustOpen(t, dir, data.Options{Layout: job.Layout{Bands: bands}}).Warnings).Named("pages_as_bands")
		if len(told) != 1 || told[0].Weight != notice.Grave || !strings.Contains(told[0].Remedy, "'YXC'") {
			t.Errorf("with the bands %q: %v", bands, told)
		}
	}
}

func TestDefaultBackgroundMustNotEraseASet(t *testing.T) {
	files := petFiles{}
	for i, name := range perPet("{split}/{pet}/{n}.png", 0, 12) {
		files[name] = datafiles.PNG(t, &image.NRGBA{Pix: []byte{255, 255, 255, 0, 255, 255, 255, byte(200 + i)}, Stride: 8, Rect: image.Rect(0, 0, 2, 1)})
	}
	dir := datafiles.Write(t, files)
	_, err := data.OpenWith(t.Context(), "x", dir, data.Options{Transparent: true})
	datafiles.CheckError(t, err, []string{"12 of 12 images", "vanishes on white", "--background black"})
	for _, o := range []data.Options{{Background: imagefile.Black}, {Background: imagefile.White}, {Transparent: true, Recorded: true}} {
		if notes := fmt.Sprint(mustOpen(t, dir, o).Notes); strings.Contains(notes, "vanishes") == (o.Background == imagefile.Black) {
			t.Errorf("on %q: %s", o.Background, notes)
		}
	}
}
