//go:build long

package sorter

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"convoy/digest"
	"convoy/internal/system/paths"
)

var pets = []string{"cat", "dog", "bird"}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func photo(name, content string, classes ...int) Image {
	return Image{Name: name, Content: []byte(content), Classes: classes}
}

func open(t *testing.T, dir string, inputs ...string) *Sorter {
	t.Helper()
	s, err := Open(Target{Path: dir}, pets, inputs)
	check(t, err)
	t.Cleanup(func() { check(t, s.Close()) })
	return s
}

func sortAll(t *testing.T, dir string, images ...Image) Sorted {
	t.Helper()
	s := open(t, dir)
	for _, m := range images {
		check(t, s.Add(m))
	}
	return s.Sorted()
}

// filesIn returns the content of each file by its path.
func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || path == lockName {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, path))
		files[path] = string(content)
		return err
	}))
	return files
}

func wantFiles(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	if got := filesIn(t, dir); !maps.Equal(got, want) {
		t.Errorf("the folder has %q, want %q", got, want)
	}
}

func markOf(content string) string { return digest.Of([]byte(content)).String()[:8] }

func TestNamesOfFolders(t *testing.T) {
	long := strings.Repeat("é", 200)
	cases := [][2]string{
		{"golden retriever", "golden retriever"},
		{"猫", "猫"},
		{"12:30", "12:30"},
		{"..", "___"},
		{".", "__"},
		{"", "_"},
		{"a/b", "a_b-2"},
		{`a\b`, "a_b-3"},
		{"a_b", "a_b"},
		{"../up", "_.._up"},
		{"/abs", "_abs"},
		{"C:", "C_"},
		{"CON", "_CON"},
		{"nul.txt", "_nul.txt"},
		{"etc. ", "etc__"},
		{"a\x00\n\u202e", "a___"},
		{".git", "_.git"},
		{"__MACOSX", "___MACOSX"},
		{"Cat", "Cat"},
		{"cat", "cat-2"},
		{"caf\u00e9", "caf\u00e9"},
		{"cafe\u0301", "cafe\u0301-2"},
		{long + "1", long[:254]},
		{long + "2", long[:252] + "-2"},
		{paths.UnfamiliarFolder, paths.UnfamiliarFolder + "-2"},
	}
	var classes []string
	for _, c := range cases {
		classes = append(classes, c[0])
	}
	folders := nameRules{}.folders(classes, nil)
	for i, c := range cases {
		if folders[i] != c[1] {
			t.Errorf("class %q gets the folder %q, want %q", c[0], folders[i], c[1])
		}
	}
	if again := (nameRules{}).folders(classes, append(slices.Clone(folders), paths.UnfamiliarFolder)); !slices.Equal(again, folders) {
		t.Errorf("a second run chooses %q", again)
	}
	existing := []string{"Cat", "cat", "etc.", "cafe\u0301"}
	if got := (nameRules{}).folders([]string{"Cat", "cat", "etc.", "caf\u00e9"}, existing); !slices.Equal(got, existing) {
		t.Errorf("the classes of a training set get %q", got)
	}
	if got := (nameRules{refusesPunctuation: true}).safe("12:30?", ""); got != "12_30_" {
		t.Errorf("on FAT the name is %q", got)
	}
}

func TestNamesOfFiles(t *testing.T) {
	for name, want := range map[string]string{
		"a/b/IMG 1.JPG": "IMG 1-x.JPG", "scan": "scan-x", ".hidden.png": "_.hidden-x.png", "a.p\ng": "a.p_g-x",
		strings.Repeat("a", 251) + ".png": strings.Repeat("a", 249) + "-x.png",
	} {
		if got := (nameRules{}).file(name, "-x"); got != want {
			t.Errorf("%q becomes %q, want %q", name, got, want)
		}
	}
}

func TestCorrectionsLast(t *testing.T) {
	dir := t.TempDir()
	images := []Image{
		photo("a/1.jpg", "one", 0), photo("b/1.jpg", "two", 0), photo("c/1.jpg", "two", 0), photo("both.jpg", "both", 0, 1),
		photo("none.jpg", "none"),
		{Name: "odd.jpg", Content: []byte("odd"), Unfamiliar: true, Modified: time.Unix(1e9, 0)},
	}
	sortAll(t, dir, images[:2]...) // as if it were interrupted
	if got := sortAll(t, dir, images...); got.Copied != 4 || got.Present != 2 {
		t.Errorf("the second run: %+v", got)
	}
	second := "cat/1-" + markOf("two")
	wantFiles(t, dir, map[string]string{
		"cat/1.jpg": "one", second + ".jpg": "two", second + "-2.jpg": "two", "cat/both.jpg": "both", "dog/both.jpg": "both",
		"convoy-no-label/none.jpg": "none", "convoy-unfamiliar/odd.jpg": "odd",
	})
	odd := filepath.Join(dir, paths.UnfamiliarFolder, "odd.jpg")
	if info, err := os.Stat(odd); err != nil || info.ModTime().Unix() != 1e9 {
		t.Errorf("the copy lacks the original's time: %v, %v", info, err)
	}

	check(t, os.MkdirAll(filepath.Join(dir, "fish", "small"), 0o755))
	check(t, os.Rename(odd, filepath.Join(dir, "fish", "small", "renamed.jpg")))
	check(t, os.Rename(filepath.Join(dir, "cat", "1.jpg"), filepath.Join(dir, "dog", "1.jpg")))
	check(t, os.Remove(filepath.Join(dir, "dog", "both.jpg")))
	corrected := filesIn(t, dir)
	if got := sortAll(t, dir, images...); got.Copied != 0 || got.Present != len(images) {
		t.Errorf("the run after the corrections: %+v", got)
	}
	wantFiles(t, dir, corrected)
}

func TestFailureBetweenTwoLabels(t *testing.T) {
	dir, both := t.TempDir(), photo("both.jpg", "both", 0, 1)
	s := open(t, dir)
	check(t, os.WriteFile(filepath.Join(dir, "dog"), nil, 0o644))
	if err := s.Add(both); err == nil {
		t.Fatal("a file has served as a folder")
	}
	check(t, os.Remove(filepath.Join(dir, "dog")))
	check(t, os.WriteFile(filepath.Join(dir, "cat", tempPrefix+"killed"), []byte("bo"), 0o644))
	sortAll(t, dir, both)
	wantFiles(t, dir, map[string]string{"cat/both.jpg": "both", "dog/both.jpg": "both"})
}

func TestSeveralSortersAtOnce(t *testing.T) {
	for _, links := range []bool{true, false} {
		dir := t.TempDir()
		var want []string
		for i := range 20 {
			want = append(want, fmt.Sprintf("%02d", i))
		}
		var running sync.WaitGroup
		for k := range 4 {
			s := open(t, dir)
			if !links {
				s.link = func(string, string) error { return errors.ErrUnsupported }
			}
			running.Go(func() {
				for i := range want { // in different orders
					if err := s.Add(photo("same.jpg", want[(i+k/2*7)%len(want)], 0)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		running.Wait()
		if got := slices.Sorted(maps.Values(filesIn(t, dir))); !slices.Equal(got, want) {
			t.Errorf("with hard links %t, the copies are %q", links, got)
		}
	}
}

func TestLinksDoNotLeadOutside(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	s := open(t, dir)
	if err := os.Symlink(filepath.Join("..", filepath.Base(outside)), filepath.Join(dir, "cat")); err != nil {
		t.Skip(err)
	}
	if err := s.Add(photo("1.jpg", "one", 0)); err == nil {
		t.Error("a link that appeared during the run was followed")
	}
	if _, err := Check(Target{Path: dir}, pets); err == nil || !strings.Contains(err.Error(), "leads out of") {
		t.Errorf("Check: %v", err)
	}
	check(t, os.Mkdir(filepath.Join(dir, "dog"), 0o755))
	check(t, os.Symlink(filepath.Join(outside, "1.jpg"), filepath.Join(dir, "dog", "1.jpg")))
	check(t, s.Add(photo("1.jpg", "one", 1)))
	wantFiles(t, outside, map[string]string{})
}

func TestOriginalsInsideTheFolder(t *testing.T) {
	dir := t.TempDir()
	sortAll(t, dir, Image{Name: "1.jpg", Content: []byte("one"), Unfamiliar: true}, photo("2.jpg", "two", 0))
	odd, cat := photo("1.jpg", "one", 1), photo("2.jpg", "two", 1)
	odd.Path, cat.Path = filepath.Join(dir, paths.UnfamiliarFolder, "1.jpg"), filepath.Join(dir, "cat", "2.jpg")
	for range 2 {
		s := open(t, dir, filepath.Dir(odd.Path), filepath.Dir(cat.Path))
		check(t, errors.Join(s.Add(odd), s.Add(cat), s.Add(odd)))
		wantFiles(t, dir, map[string]string{"convoy-unfamiliar/1.jpg": "one", "dog/1.jpg": "one", "cat/2.jpg": "two"})
	}
}

func TestWorkIsLinearWithOneName(t *testing.T) {
	s, tries := open(t, t.TempDir()), 0
	s.link = func(from, to string) error {
		tries++
		return s.root.Link(from, to)
	}
	const images = 40
	for i := range images {
		check(t, s.Add(photo("same.jpg", fmt.Sprint(i%2*i), 0)))
	}
	if tries != images || s.Sorted().Copied != images {
		t.Errorf("%d names were tried for %+v", tries, s.Sorted())
	}
}
