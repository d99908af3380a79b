package crossval

import (
	"cmp"
	"fmt"
	"image"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/formats/csvout"
	"convoy/internal/formats/picture"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// These are the files that WriteSuspects writes.
const (
	SuspectsTable   = "suspects.csv"
	SuspectsPicture = "suspects.png"
)

// drawn is the number of suspects in the picture at most.
const drawn = 36

// Images returns the images of examples, which are indexes into Predictions.Examples, reduced to at
// most side pixels.
type Images func(examples []int, side int) ([]image.Image, error)

// WriteSuspects writes SuspectsTable and SuspectsPicture into dir. suspects is the result of
// p.Suspects. Each file appears whole or not at all.
func (p Predictions) WriteSuspects(dir string, suspects []Suspect, images Images) error {
	png, err := p.draw(suspects, images)
	if err != nil {
		return fmt.Errorf("draw %s: %w", SuspectsPicture, err)
	}
	if err := platform.WriteFile(filepath.Join(dir, SuspectsPicture), png, 0o666); err != nil {
		return err
	}
	headings, _ := p.judge().columns(Suspect{})
	rows := [][]string{slices.Concat([]string{"file"}, headings, []string{"score"})}
	for _, s := range suspects {
		_, cells := p.judge().columns(s)
		rows = append(rows, slices.Concat([]string{csvout.Path(s.Name())}, cells, []string{strconv.FormatFloat(s.Score, 'f', 4, 64)}))
	}
	return writeTable(filepath.Join(dir, SuspectsTable), rows)
}

// writeTable keeps a table that exists. A resumed run would write the same rows again, and the user may
// have edited them meanwhile.
func writeTable(path string, rows [][]string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	return platform.Replace(path, 0o666, func(f *os.File) error {
		w := csvout.Writer{To: f}
		for _, row := range rows {
			if err := w.Row(row...); err != nil {
				return err
			}
		}
		return w.MarkFile(f)
	})
}

// Name returns the suspect's file, or else its number.
func (s Suspect) Name() string { return cmp.Or(s.File, fmt.Sprintf("example %d", s.Example)) }

func (p Predictions) draw(suspects []Suspect, images Images) ([]byte, error) {
	shown := suspects[:min(drawn, len(suspects))]
	examples := make([]int, len(shown))
	for i, s := range shown {
		examples[i] = s.Example
	}
	photos, err := images(examples, picture.AlbumSide)
	if err != nil {
		return nil, err
	}
	line := fmt.Sprintf("%s among %s", text.NumberOf(len(suspects), "suspect"), text.NumberOf(len(p.Examples), "example"))
	if len(shown) < len(suspects) {
		line += fmt.Sprintf("; these are the first %d", len(shown))
	}
	album := picture.Album{Title: "labels that may be wrong, likeliest first", Lines: []string{line}}
	for i, s := range shown {
		album.Photos = append(album.Photos, picture.Captioned{Image: photos[i], File: s.Name(), Caption: []string{
			"labelled " + Words(s.Label), "suggested " + Words(s.Suggested), fmt.Sprintf("score %.3f", s.Score) + text.If(s.Target != "", " in "+s.Target),
		}})
	}
	img, err := album.Draw()
	if err != nil {
		return nil, err
	}
	return picture.PNG(img)
}

// Words lists classes for people.
func Words(classes []string) string { return cmp.Or(strings.Join(classes, ", "), "no label") }
