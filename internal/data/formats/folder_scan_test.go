package formats_test

import (
	"fmt"
	"image/color"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
)

// headerOnly is a PNG whose size can be read and whose pixels cannot.
func headerOnly(t testing.TB, height, width int) []byte {
	return datafiles.Grey(t, height, width, 0)[:40]
}

// TestSizesAreCheckedFirst: what the headers tell is refused before any pixel is
// decoded, which would take hours for a large set of photographs.
func TestSizesAreCheckedFirst(t *testing.T) {
	const side = 4100 // more than an example may have
	large := headerOnly(t, side, side)
	for name, c := range map[string]struct {
		files map[string][]byte
		want  []string
	}{
		"different": {
			map[string][]byte{"cat/1.png": headerOnly(t, 20, 30), "cat/2.png": headerOnly(t, 20, 30), "dog/1.png": headerOnly(t, 30, 20)},
			[]string{"2 are 20×30 (cat/1.png), 1 is 30×20 (dog/1.png)", "--resize 64"},
		},
		"large": {
			map[string][]byte{"cat/1.png": large, "cat/2.png": large, "dog/1.png": large},
			[]string{"4100×4100 pixels", "--resize 64"},
		},
	} {
		_, err := data.OpenWith(t.Context(), name, datafiles.Write(t, c.files), data.Options{})
		datafiles.CheckError(t, err, c.want)
	}
}

// TestPhotographsFit reads images that are too large for an example where a job says
// what to make of them.
func TestPhotographsFit(t *testing.T) {
	skip.Long(t)
	photo := datafiles.Grey(t, 4100, 4100, 7)
	dir := datafiles.Write(t, map[string][]byte{"cat/1.png": photo, "cat/2.png": photo, "dog/1.png": photo})
	set, err := data.OpenWith(t.Context(), "x", dir, data.Options{FitHeight: 2, FitWidth: 3, IgnoreDuplicates: true})
	if err != nil {
		t.Fatal(err)
	}
	if m := set.Manifest; m.Height != 2 || m.Width != 3 {
		t.Errorf("images of %d×%d", m.Height, m.Width)
	}
	wantExamples(t, set.Train, 6, [][2]int{{7, 0}, {7, 1}})
}

// TestGreyAmongColours: grey images become RGB where others are.
func TestGreyAmongColours(t *testing.T) {
	files := map[string][]byte{"test/dog/1.png": datafiles.Colour(t, color.NRGBA{1, 2, 3, 255}), "test/cat/1.png": datafiles.Grey(t, 1, 1, 9)}
	for i, class := range []string{"cat", "dog"} {
		files["train/"+class+"/1.png"] = datafiles.Grey(t, 1, 1, byte(5+i))
	}
	set, err := data.OpenWith(t.Context(), "x", datafiles.Write(t, files), data.Options{})
	if err != nil {
		t.Fatal(err)
	}
	wantExamples(t, set.Train, 3, [][2]int{{5, 0}, {6, 1}})
	wantExamples(t, set.Test, 3, [][2]int{{9, 0}, {3, 1}})
	if want := "[3 of 4 images are grey and become RGB like the others]"; fmt.Sprint(set.Notes) != want || set.TestFrom() != "the folder test" {
		t.Errorf("notes %q, test examples from %s", set.Notes, set.TestFrom())
	}
}

func TestTooFewToSetAside(t *testing.T) {
	one := datafiles.Grey(t, 1, 1, 5)
	_, err := data.Open("x", datafiles.Write(t, map[string][]byte{"cat/1.png": one, "dog/1.png": one}))
	datafiles.CheckError(t, err, []string{"one image of each class", "add images"})
	set, err := data.Open("x", datafiles.Write(t, map[string][]byte{"cat/1.png": one, "cat/2.png": datafiles.Grey(t, 1, 1, 6), "dog/1.png": datafiles.Grey(t, 1, 1, 7)}))
	if err != nil || len(set.Notes) != 1 || !strings.Contains(set.Notes[0], "one image each of dog") {
		t.Errorf("%+v, %v", set, err)
	}
}

// TestOpenWithFit: images of different sizes are brought to what a job asks for;
// images of one size keep theirs.
func TestOpenWithFit(t *testing.T) {
	for name, c := range map[string]struct {
		odd  int // height of one image
		want int
	}{"one size": {2, 2}, "different sizes": {3, 4}} {
		files := datafiles.TwoClasses(t)
		files["test/dog/z.png"] = datafiles.Grey(t, c.odd, 3, 9)
		set, err := data.OpenWith(t.Context(), "animals", datafiles.Write(t, files), data.Options{FitHeight: 4, FitWidth: 5})
		if err != nil {
			t.Fatal(err)
		}
		if got := set.Manifest.Height; got != c.want {
			t.Errorf("%s: images of height %d, want %d", name, got, c.want)
		}
	}
}
