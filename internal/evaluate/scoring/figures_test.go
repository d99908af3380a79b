package scoring

import (
	"image/color"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/infer"
	"convoy/internal/data/core"
	"convoy/internal/modelfile"
	"convoy/internal/test/digitphotos"
)

// some is a split of the first examples of another.
type some struct {
	core.Split
	n int
}

func (s some) Len() int { return s.n }

// Only a model of a known digit set redraws an image. The size and the place of other shapes may be their label.
func TestOnlyDigitSetsAreRedrawn(t *testing.T) {
	own, err := core.Import(core.Manifest{Name: "mnist", Classes: 10, Channels: 1, Height: 28, Width: 28}, some{core.Digits().Train, 900}, some{core.Digits().Test, 600})
	if err != nil {
		t.Fatal(err)
	}
	dir, _ := runOn(t, own)
	shapes, digits := mustOpen(t, dir), mustOpen(t, write(t, "lenet-relu", core.Digits().Manifest))
	if _, redraws := shapes.figures(); redraws {
		t.Error("a user's small set is taken for MNIST")
	}
	stored, err := digits.Card()
	if err != nil || stored.Input.Figure.Box == 0 {
		t.Fatalf("the digits have the card %+v; %v", stored, err)
	}
	// Release 8 recorded the step for a user's shapes too.
	file := modelfile.Model{Recipe: shapes.Recipe, Net: shapes.Net, Params: shapes.Params, Card: stored}
	opened, err := OfModel("shapes", file)
	if err != nil || opened.RecordedInput().Figure.Box != 0 {
		t.Errorf("a stored model of shapes still redraws them; %v", err)
	}
	if m, err := infer.New(file, infer.Options{}); err != nil || strings.Contains(m.Describe().Preparation, "figure") {
		t.Errorf("package infer still redraws them; %v", err)
	}
}

// TestChanges: what was done to an image is named.
func TestChanges(t *testing.T) {
	grey := mustOpen(t, write(t, "lenet-relu", core.Digits().Manifest))
	rgb := mustOpen(t, write(t, "lenet-relu", colourful(t).Manifest))
	bar := func(ink, ground color.NRGBA) string {
		return save(t, "bar.png", 100, 80, func(x, y int) color.Color {
			if x >= 20 && x < 30 && y >= 10 && y < 50 {
				return ink
			}
			return ground
		})
	}
	black, white, none := color.NRGBA{A: 255}, color.NRGBA{255, 255, 255, 255}, color.NRGBA{}
	var turned string
	for _, p := range digitphotos.Make(1, 1) {
		if p.Kind == "phone printed" {
			turned = filepath.Join(t.TempDir(), "turned.jpg")
			if err := os.WriteFile(turned, p.File, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, c := range []struct {
		t    *Network
		path string
		o    infer.Options
		want string
	}{
		{grey, bar(black, white), infer.Options{}, "figure of 10×40 cut out and centred, dark turned to light"},
		{grey, bar(white, black), infer.Options{}, "figure of 10×40 cut out and centred"},
		{grey, bar(black, none), infer.Options{}, "put on white, figure of 10×40 cut out and centred, dark turned to light"},
		{grey, bar(white, none), infer.Options{}, "put on black, figure of 10×40 cut out and centred"},
		{grey, bar(black, white), infer.Options{AsIs: true}, ""},
		{grey, bar(white, white), infer.Options{}, ""},
		{rgb, bar(black, white), infer.Options{}, ""},
		{rgb, bar(black, none), infer.Options{}, "put on white"},
		{rgb, turned, infer.Options{}, "turned upright"},
	} {
		p, err := prepared(t, c.t, c.path, c.o)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Changes.String(); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
