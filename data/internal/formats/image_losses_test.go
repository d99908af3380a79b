package formats_test

import (
	"fmt"
	"image"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/data/imagefile"
	"convoy/internal/test/datafiles"
)

func TestLostPartsAreTold(t *testing.T) {
	dir := datafiles.Write(t, pets(t, "{pet}/{n}.png", 6, petFiles{"cat/stack.pgm": []byte("P5 2 2 255 abcdP5 2 2 255 efgh")}))
	if notes := mustOpen(t, dir, data.Options{}).Notes; !strings.Contains(fmt.Sprint(notes), "in 1 of 7 images, such as cat/stack.pgm, only the first of several pages") {
		t.Errorf("notes %q", notes)
	}
	e, err := data.Examine(t.Context(), "x", dir, data.Options{})
	if err != nil || !slices.ContainsFunc(e.Findings, func(f data.Finding) bool {
		return f.Kind == data.FoundPartlyRead && f.Cases[0].Detail == "cat/stack.pgm"
	}) {
		t.Errorf("%+v, %v", e.Findings, err)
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
