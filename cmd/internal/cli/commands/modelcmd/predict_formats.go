package modelcmd

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"convoy/cmd/internal/cli"
	"convoy/infer"
	"convoy/internal/formats/csvout"
	"convoy/internal/formats/jsonout"
	"convoy/internal/target"
	"convoy/internal/text/printable"
)

// A format writes the row of each image by itself, so that any task can. Its document joins the rows.
type format interface {
	answer(to io.Writer, a infer.Answer) error
	unread(to io.Writer, path string, why error) error
	document(to io.Writer) document
}

func formatOf(name string, c choice) format {
	switch name {
	case cli.JSON:
		return arrayFormat{c}
	case cli.JSONLines:
		return linesFormat{c}
	case cli.CSV:
		return csvFormat{c}
	}
	return textFormat{c}
}

// A document writes rows with what stands around them. It writes nothing before the first.
type document interface {
	add(row []byte) error
	End() error
}

// plainDocument has only the rows.
type plainDocument struct{ to io.Writer }

func (plainDocument) End() error { return nil }

func (d plainDocument) add(row []byte) error {
	_, err := d.to.Write(row)
	return err
}

// A choice says which parts of an answer are shown.
type choice struct {
	infer.Description
	top int // 0 for the format's default
	all bool

	presenter
}

// A presenter writes the answers of one kind of model.
type presenter interface {
	lines(a infer.Answer) string // of text; each begins with a line break
	newSummary() summary         // for the text of many images
	fill(j *PredictionJSON, a infer.Answer)
	// headings returns the columns of CSV after the file's, and rows their cells.
	headings() []string
	rows(a infer.Answer) [][]string
	// entries returns about the largest number of classes or values that are shown for an image.
	entries() int
	// explained names what a map shows, with its figure and remarks, and adds it to j.
	explained(j *ExplanationJSON, e infer.Explanation) (name, figure string, remarks []string)
}

// forModel completes the choice of the flags.
func (c choice) forModel(m classifier) choice {
	c.Description = m.Describe()
	marks := familiarity{c.MaxDistance}
	classes := classPresenter{c.Description, c.top, c.all, marks}
	c.presenter = target.Choose[presenter](m.kind, classes, labelPresenter{classes}, valuePresenter{c.Targets, marks})
	return c
}

// rowBytes is about the most that a format writes for an image.
func (c choice) rowBytes() int {
	const entryBytes = 100
	return entryBytes * c.entries()
}

// textFormat is for people. They find unread files on stderr.
type textFormat struct{ choice }

func (textFormat) unread(io.Writer, string, error) error { return nil }
func (textFormat) document(to io.Writer) document        { return plainDocument{to} }

func (f textFormat) answer(to io.Writer, a infer.Answer) error {
	head := strings.TrimSuffix(printable.Sprintf("%s, %d×%d: %s", a.Image.Name, a.Image.Width, a.Image.Height, a.Image.Changes), ": ")
	_, err := fmt.Fprintln(to, head+f.lines(a))
	return err
}

// PredictionJSON is one image of `model predict -o json` or `-o jsonl`.
type PredictionJSON struct {
	Image       string      `json:"image"`
	Height      int         `json:"height"` // of the file, in pixels
	Width       int         `json:"width"`
	Predictions []classJSON `json:"predictions"`      // in the order of infer.Answer.Top
	Values      []valueJSON `json:"values,omitempty"` // of a regression model, which has no Predictions
	// Labels is set only for multi-label models. It lists the classes above their thresholds, and may
	// be empty.
	Labels *[]string `json:"labels,omitempty"`
	// These are set only for a model that marks unfamiliar images.
	Unfamiliar *bool    `json:"unfamiliar,omitempty"`
	Distance   *float32 `json:"distance,omitempty"`
	// Changes to the image; empty if there were none.
	Turned     bool     `json:"turned,omitempty"` // upright, as the camera recorded
	Bands      string   `json:"bands,omitempty"`
	Intensity  string   `json:"intensity,omitempty"`  // only if the file needed it
	Background string   `json:"background,omitempty"` // behind transparent pixels
	Figure     *boxJSON `json:"figure,omitempty"`     // the part that was cut out and centred
	Inverted   bool     `json:"inverted,omitempty"`   // the figure was darker than its ground
}

// boxJSON is a part of an image, in pixels from its upper left corner.
type boxJSON struct {
	X      int `json:"x"`
	Y      int `json:"y"`
	Width  int `json:"width"`
	Height int `json:"height"`
}

// UnreadJSON is the line of `model predict -o jsonl` for a file without an answer.
type UnreadJSON struct {
	Image string `json:"image"`
	Error string `json:"error"`
}

func (c choice) json(a infer.Answer) PredictionJSON {
	p, changes := a.Image, a.Image.Changes
	j := PredictionJSON{Image: p.Name, Height: p.Height, Width: p.Width, Turned: changes.Turned, Background: changes.Background, Inverted: changes.Inverted}
	j.Bands, j.Intensity = changes.Values.Bands.String(), changes.Values.Intensity.String()
	c.fill(&j, a)
	if at := changes.Figure; !at.Empty() {
		j.Figure = &boxJSON{at.Min.X, at.Min.Y, at.Dx(), at.Dy()}
	}
	return j
}

// renameInJSON replaces the image's name in the PredictionJSON at row[start:]. It is the first value.
func renameInJSON(row []byte, start int, from, to string) []byte {
	quoted := func(name string) []byte {
		var line bytes.Buffer
		_ = jsonout.Line(&line, name) // a buffer takes every string
		return bytes.TrimSpace(line.Bytes())
	}
	start += bytes.IndexByte(row[start:], ':')
	return slices.Concat(row[:start], bytes.Replace(row[start:], quoted(from), quoted(to), 1))
}

// linesFormat is JSON Lines.
type linesFormat struct{ choice }

func (f linesFormat) answer(to io.Writer, a infer.Answer) error { return jsonout.Line(to, f.json(a)) }
func (linesFormat) document(to io.Writer) document              { return plainDocument{to} }

func (linesFormat) unread(to io.Writer, path string, why error) error {
	return jsonout.Line(to, UnreadJSON{path, why.Error()})
}

// arrayFormat is one indented list. Its readers rely on a prediction in each element, so it leaves
// out unread files.
type arrayFormat struct{ choice }

func (f arrayFormat) answer(to io.Writer, a infer.Answer) error { return cli.WriteJSON(to, f.json(a)) }
func (arrayFormat) unread(io.Writer, string, error) error       { return nil }
func (arrayFormat) document(to io.Writer) document              { return &arrayDocument{cli.JSONList{To: to}} }

type arrayDocument struct{ cli.JSONList }

func (d *arrayDocument) add(row []byte) error { return d.Copy(string(row)) }

// csvFormat begins each row with the file.
type csvFormat struct{ choice }

// errorColumn says why a file has no answer.
const errorColumn = "error"

func (f csvFormat) answer(to io.Writer, a infer.Answer) error {
	for _, cells := range f.rows(a) {
		if err := csvRow(to, a.Image.Name, cells); err != nil {
			return err
		}
	}
	return nil
}

// shortest returns the fewest digits that give x back.
func shortest(x float64) string { return strconv.FormatFloat(x, 'g', -1, 64) }

func (f csvFormat) unread(to io.Writer, path string, why error) error {
	headings := f.headings()
	cells := make([]string, len(headings))
	cells[slices.Index(headings, errorColumn)] = csvout.Text(why.Error())
	return csvRow(to, path, cells)
}

func csvRow(to io.Writer, path string, cells []string) error {
	return (&csvout.Writer{To: to}).Row(append([]string{csvout.Path(path)}, cells...)...)
}

// renameInCSV replaces the file's name in the first cell of each line of row[start:].
func renameInCSV(row []byte, start int, from, to string) []byte {
	cell := func(name string) []byte {
		var line bytes.Buffer
		_ = (&csvout.Writer{To: &line}).Row(csvout.Path(name)) // a buffer takes every row
		return line.Bytes()[:line.Len()-1]
	}
	renamed, before, after := slices.Clone(row[:start]), cell(from), cell(to)
	for line := range bytes.Lines(row[start:]) {
		renamed = append(append(renamed, after...), line[len(before):]...)
	}
	return renamed
}

func (f csvFormat) document(to io.Writer) document {
	return &csvDocument{csvout.Writer{To: to}, append([]string{"file"}, f.headings()...)}
}

type csvDocument struct {
	csvout.Writer
	headings []string // nil once they are written
}

func (*csvDocument) End() error { return nil }

func (d *csvDocument) add(row []byte) error {
	if d.headings != nil {
		if err := d.Row(d.headings...); err != nil {
			return err
		}
		d.headings = nil
	}
	return d.Copy(row)
}
