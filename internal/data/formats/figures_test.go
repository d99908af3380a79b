package formats_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"convoy/data"
	"convoy/internal/data/formats"
	"convoy/internal/test/datafiles"
)

// imagesIn returns different images, as many in each folder as given.
func imagesIn(t *testing.T, folders map[string]int) petFiles {
	files := petFiles{}
	for _, dir := range slices.Sorted(maps.Keys(folders)) {
		for range folders[dir] {
			files[fmt.Sprintf("%s/%d.png", dir, len(files))] = datafiles.Grey(t, 2, 3, byte(len(files)))
		}
	}
	return files
}

func TestFiguresBesideArrays(t *testing.T) {
	for name, c := range map[string]struct {
		folders map[string]int
		table   bool
		want    string
	}{
		"a few figures":         {folders: map[string]int{"bilder": 2, "doku/abb": 2}, want: data.FormatCSV},
		"a folder of figures":   {folders: map[string]int{"doku/abb": 20, "logo": 1}, want: data.FormatCSV},
		"figures and results":   {folders: map[string]int{"abb": 3}, table: true, want: data.FormatCSV},
		"classes":               {folders: map[string]int{"fig": 3, "plot": 3}, want: data.FormatFolder},
		"images and a table":    {folders: map[string]int{"static": 9}, table: true, want: data.FormatFolder},
		"too many for a manual": {folders: map[string]int{"doku/abb": 65}, want: data.FormatFolder},
	} {
		files := imagesIn(t, c.folders)
		files["pixels.csv"] = []byte(datafiles.TableOf([]int{0, 1}, datafiles.LabelFirst))
		if c.table {
			files["tabla.csv"] = []byte("a,b\n1,2\n")
		}
		if got, _, err := formats.Detect(t.Context(), datafiles.Write(t, files), formats.Auto); err != nil || got != c.want {
			t.Errorf("%s: format %s, %v: want %s", name, got, err, c.want)
		}
	}
}

func TestFiguresBesideAnArchive(t *testing.T) {
	for name, c := range map[string]struct {
		folders map[string]int
		want    string
	}{
		"a few figures":     {map[string]int{"bilder": 2, "doku/abb": 2}, data.FormatIDX},
		"previews above it": {map[string]int{".": 3, "packed": 3}, data.FormatIDX},
		"classes":           {map[string]int{"fig": 3, "plot": 3}, data.FormatFolder},
		"many images":       {map[string]int{"static": 9}, data.FormatFolder},
	} {
		files := imagesIn(t, c.folders)
		files["packed/set.zip"] = asZIP(t, datafiles.TinyIDX())
		if got, _, err := formats.Detect(t.Context(), datafiles.Write(t, files), formats.Auto); err != nil || got != c.want {
			t.Errorf("%s: format %s, %v: want %s", name, got, err, c.want)
		}
	}
}
