package modelcmd

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"golang.org/x/text/unicode/norm"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/sorter"
	"convoy/data"
	"convoy/infer"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/search"
	"convoy/internal/prepare"
	"convoy/internal/runs/protected"
	"convoy/internal/system/audience"
	"convoy/internal/system/failure"
	"convoy/internal/system/paths"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// checkSortInto refuses a folder for --sort-into before the model is loaded.
func checkSortInto(c *cobra.Command, folder string) error {
	if folder == "" {
		return failure.Usagef("--sort-into is empty: name a folder")
	}
	return cmp.Or(protected.CheckFolder(folder), outfile.CheckKept(c, folder))
}

// checkOriginals refuses the inputs that cannot be sorted into a folder.
func checkOriginals(folder string, paths []string) error {
	if !slices.ContainsFunc(paths, func(path string) bool { return !sameFolder(path, folder) }) {
		return failure.Usagef("--sort-into %s is the folder of the originals: name another, such as %s", platform.Quote(folder), platform.Quote(filepath.Join(folder, "sorted")))
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
			return failure.Usagef("--sort-into cannot copy %s, which is a pipe or a device: save it as a file", platform.Quote(path))
		}
	}
	return nil
}

func sameFolder(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// A sorting copies the images of one survey into the folder of --sort-into. A nil sorting does nothing.
type sorting struct {
	target         sorter.Target
	classes, paths []string
	summary        *sorter.Sorted // nil until this process has begun to copy
}

// startSorting creates and checks the folder, so that the command fails before the long work. It makes
// m's surveys skip the folder.
func (f *predictFlags) startSorting(c *cobra.Command, m *classifier, paths []string) (*sorting, error) {
	if f.sortInto == "" {
		return nil, nil
	}
	if err := checkOriginals(f.sortInto, paths); err != nil {
		return nil, err
	}
	classes := f.choice.Classes
	read := prepare.ReadingOf(c.Context(), m.run, f.sortInto)
	place, err := data.FindIntake(c.Context(), f.sortInto, read, classes, append(slices.Clip(paths), f.out.Path))
	if err != nil {
		return nil, cmp.Or(c.Context().Err(), failure.Usage(err))
	}
	target := sorter.Target{Path: f.sortInto, Inner: place.Folder, Reserved: place.Reserved}
	target.Readers = sync.OnceValue(func() audience.Audience { return audience.For(f.sortInto, paths...) })
	folders, err := sorter.Check(target, classes)
	if err != nil {
		return nil, err
	}
	var renamed []string
	for i, class := range classes {
		if norm.NFC.String(folders[i]) != norm.NFC.String(class) {
			renamed = append(renamed, fmt.Sprintf("%q goes to %q", class, folders[i]))
		}
	}
	if n := len(renamed); n > 0 {
		note(c, "a class's name is not always a safe and distinct name for a folder, so "+strings.Join(renamed[:min(n, fewImages)], ", ")+
			text.If(n > fewImages, fmt.Sprintf(", and %d more are changed likewise", n-fewImages)))
	}
	m.copies, err = os.Stat(f.sortInto)
	return &sorting{target: target, classes: classes, paths: paths}, err
}

// sortedFormat begins each image's row with the folders that it goes to, so that kept parts have them.
// That is 0 for an unfamiliar image, or else one more than the number of its classes, and their indexes.
type sortedFormat struct{ format }

func (f sortedFormat) answer(to io.Writer, a infer.Answer) error {
	head := []byte{0}
	if !a.Unfamiliar {
		labels := a.Labels()
		head = binary.AppendUvarint(nil, uint64(len(labels)+1))
		for _, class := range labels {
			head = binary.AppendUvarint(head, uint64(class.Index))
		}
	}
	if _, err := to.Write(head); err != nil {
		return err
	}
	return f.format.answer(to, a)
}

// cutDestination reads and removes what sortedFormat has put before a row.
func cutDestination(row []byte) (m sorter.Image, rest []byte) {
	count := cutNumber(&row)
	m.Unfamiliar = count == 0
	for range count - 1 {
		m.Classes = append(m.Classes, cutNumber(&row))
	}
	return m, row
}

// headBytes returns the length of what sortedFormat has put before a row.
func (g *sorting) headBytes(row []byte) int {
	if g == nil {
		return 0
	}
	_, rest := cutDestination(row)
	return len(row) - len(rest)
}

// summaryFormat prints nothing for an image.
type summaryFormat struct{ textFormat }

func (summaryFormat) answer(io.Writer, infer.Answer) error { return nil }

// copied copies each image before it yields the result.
func (g *sorting) copied(s *survey, results iter.Seq2[result, error]) iter.Seq2[result, error] {
	if g == nil {
		return results
	}
	return func(yield func(result, error) bool) {
		to, err := sorter.Open(g.target, g.classes, g.paths)
		if err != nil {
			yield(result{}, err)
			return
		}
		defer func() {
			g.summary = new(to.Sorted())
			_ = to.Close() // all copies are closed
		}()
		again, stop := iter.Pull(s.inputs.Download(s.inputs.Images(s.c.Context(), func(string) {})))
		defer stop()
		for r, err := range results {
			if err == nil && r.why == nil && r.original == nil {
				r.original, err = findAgain(s, again, r.name)
			}
			if err == nil && r.why == nil {
				var m sorter.Image
				m, r.row = cutDestination(r.row)
				err = copyImage(to, m, *r.original)
			}
			if !yield(r, err) || err != nil {
				return
			}
		}
	}
}

// findAgain returns the image of a result that comes from a part. Results are in the order of the walk.
func findAgain(s *survey, walk func() (search.Image, bool), name string) (*search.Image, error) {
	for {
		switch found, more := walk(); {
		case !more:
			return nil, cmp.Or(s.c.Context().Err(), s.inputs.Err(), fmt.Errorf("image %s has disappeared before it was copied", name))
		case found.Name == name:
			return &found, found.Err
		}
	}
}

func copyImage(to *sorter.Sorter, m sorter.Image, original search.Image) (err error) {
	m.Name, m.Path, m.Modified = original.Name, original.Path, original.Modified
	if m.Content, err = fileOf(data.Image{Path: original.Path, Content: original.Content, Pixels: original.Pixels}); err != nil {
		return imageError(m.Name, fmt.Errorf("%w: repeat the command to copy the rest", err))
	}
	_, notOnDisk := os.Stat(m.Path)
	if kind, known := strings.CutPrefix(http.DetectContentType(m.Content), "image/"); notOnDisk != nil && known && !imagefile.HasEnding(m.Name) {
		m.Name += "." + strings.Replace(kind, "jpeg", "jpg", 1) // a row's name has no ending
	}
	return to.Add(m)
}

// result returns the summary, or nil if no image was sorted.
func (g *sorting) result() *sorter.Sorted {
	if g == nil || g.summary == nil || g.summary.Copied+g.summary.Present == 0 {
		return nil
	}
	return g.summary
}

// print shows how many images each folder has got.
func (g *sorting) print(w io.Writer) error {
	s := g.result()
	if s == nil {
		return nil
	}
	out := cli.Printer{To: w}
	out.Printf("%s", printable.Sprintf("%s: copied %s%s\n", s.Folder, text.NumberOf(s.Copied, "image"),
		text.If(s.Present > 0, fmt.Sprintf(", and already had %d", s.Present))))
	width := len(strconv.Itoa(s.Copied))
	for _, folder := range s.Folders {
		apart := slices.Contains(paths.SetApartFolders, folder.Name)
		out.Printf("  %*d  %s%s\n", width, folder.Copied, printable.Text(folder.Name), text.If(apart, " (not a class: training skips it)"))
	}
	return out.Err
}
