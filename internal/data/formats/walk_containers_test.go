package formats_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/imagefile"
	"convoy/internal/test/datafiles"
)

// contents returns the notes and errors at a path, and each image's name with its second value.
func contents(t *testing.T, path string) (all []string) {
	t.Helper()
	for m, err := range data.Images(t.Context(), []string{path}, func(note string) { all = append(all, note) }) {
		var p *imagefile.Image
		if m.Pixels != nil {
			p, err = imagefile.Of(m.Pixels, imagefile.Options{})
		} else if m.Content != nil {
			p, err = imagefile.Decode(m.Content, imagefile.Options{})
		}
		if err != nil {
			m.Name = err.Error()
		} else if p != nil {
			m.Name += fmt.Sprint("=", p.Pixels[1])
		}
		all = append(all, filepath.ToSlash(m.Name))
	}
	return all
}

func TestWalkContainers(t *testing.T) {
	two := pets(t, "{pet}/{n}.png", 2, petFiles{"cat/1.cls": []byte("1")})
	images, idx := datafiles.NPY("|u1", false, []byte{1, 2, 3, 4, 5, 6, 7, 8}, 2, 2, 2), datafiles.IDXBytes(datafiles.IDXImages, []byte{1, 2, 3, 4}, 1, 2, 2)
	t.Chdir(datafiles.Write(t, pets(t, "loose/{pet}/{n}.png", 4, petFiles{
		"pets.zip": asZIP(t, two), "shards/0.tar": asTar(t, two), "shards/1.tar": []byte("cut"), "shards/2.tgz": datafiles.Gzip(t, asTar(t, two)),
		"outer.zip": asZIP(t, petFiles{"in.tar": asTar(t, two)}), "text.zip": asZIP(t, petFiles{"a.txt": nil}),
		"beside/a.png": two["cat/1.png"], "beside/b.zip": asZIP(t, two), "beside/c.npy": images,
		"parts/day=1/a.parquet": parquetFile(t, "first"), "paths.parquet": parquetFile(t, "paths"),
		"x.npy": images, "set.npz": npz(t, petFiles{"x_test": images, "y_test": datafiles.NPY("|u1", false, []byte{0, 1}, 2)}),
		"one.npy":                    datafiles.NPY("|u1", false, make([]byte, 48), 4, 4, 3),
		"idx/t10k-images-idx3-ubyte": idx, "idx/t10k-images-idx3-ubyte.gz": datafiles.Gzip(t, idx), "emnist-digits-test-images-idx3-ubyte": idx,
		"test_batch": datafiles.Pickles(t)["publisher"],
		"bare.csv":   []byte(datafiles.TableOf([]int{0, 0}, func(_ int, _ string, pixels []string) []string { return pixels })),
		"ids.csv":    []byte(strings.Replace(datafiles.TableHeader, "label", "id", 1) + datafiles.TableOf([]int{200, 201}, datafiles.LabelFirst)),
	})))
	if _, err := data.ImportFiles(t.Context(), "pets", "loose", "imported", data.Options{}); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]struct {
		entries int
		has     string
	}{
		"pets.zip":      {2, "pets.zip/cat/1.png=30 pets.zip/dog/0.png=10"},
		"shards":        {5, "shards/0.tar/dog/0.png=10 shards/1.tar: "},
		"outer.zip":     {2, "outer.zip/in.tar/cat/1.png=30"},
		"text.zip":      {1, "text.zip has no images"},
		"beside":        {2, "b.zip is not opened"},
		"parts":         {4, "=10 parts/day=1/a.parquet#2"},
		"paths.parquet": {1, "name their folder"},
		"x.npy":         {2, "x.npy#1=2 x.npy#2=6"},
		"set.npz":       {2, "set.npz/x_test#2=6"},
		"one.npy":       {1, "may be one image"},
		"idx":           {1, "ubyte#1=2"},
		"test_batch":    {2, "test_batch#2=2"},
		"bare.csv":      {2, "bare.csv#2=3"},
		"ids.csv":       {2, "ids.csv#2=3"},
		"imported":      {4, "imported/cat/3.png=70"},

		"emnist-digits-test-images-idx3-ubyte": {1, "#1=3"},
	} {
		if got := contents(t, path); len(got) != want.entries || !strings.Contains(strings.Join(got, " "), want.has) {
			t.Errorf("%s: %q, want %v", path, got, want)
		}
		for _, err := range data.Images(t.Context(), []string{path, path}, func(string) {}) {
			t.Logf("%s begins with the error %v", path, err)
			break // a further image would panic
		}
	}
	if loose, packed := (data.Search{}).Count(t.Context(), []string{"loose", "beside"}), (data.Search{}).Count(t.Context(), []string{"loose", "shards"}); loose != 5 || packed != 0 {
		t.Errorf("counts of %d and %d", loose, packed)
	}
}
