package modelcmd

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"convoy/cmd/internal/cli"
	"convoy/infer"
	"convoy/inspect"
	"convoy/internal/formats/csvout"
	"convoy/internal/formats/jsonout"
	"convoy/internal/text"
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

// A choice says which classes of an image are shown.
type choice struct {
	infer.Description
	top int // 0 for the format's default
	all bool
}

func (c choice) of(a infer.Answer) []infer.Class {
	if c.all {
		return a.Top(len(c.Classes))
	}
	return a.Leading(cmp.Or(c.top, inspect.TopN))
}

// rowBytes is about the most that a format writes for an image.
func (c choice) rowBytes() int {
	const classBytes = 100
	if c.all {
		return classBytes * len(c.Classes)
	}
	return classBytes * min(len(c.Classes), cmp.Or(c.top, inspect.TopN))
}

// marks reports whether the model marks unfamiliar images.
func (c choice) marks() bool { return c.MaxDistance > 0 }

// textFormat is for people. They find unread files on stderr.
type textFormat struct{ choice }

func (textFormat) unread(io.Writer, string, error) error { return nil }
func (textFormat) document(to io.Writer) document        { return plainDocument{to} }

func (f textFormat) answer(to io.Writer, a infer.Answer) error {
	var lines strings.Builder
	lines.WriteString(strings.TrimSuffix(printable.Sprintf("%s, %d×%d: %s", a.Image.Name, a.Image.Width, a.Image.Height, a.Image.Changes), ": "))
	labelled := false
	for _, c := range f.of(a) {
		lines.WriteString(printable.Sprintf("\n  %6.2f %%  %s", 100*c.Probability, c.Name))
		lines.WriteString(text.If(c.Label, fmt.Sprintf("  ← label (above %s)", text.Percent(c.Threshold))))
		labelled = labelled || c.Label
	}
	lines.WriteString(text.If(f.Several && !labelled, "\n  no class is above its threshold"))
	if a.Unfamiliar {
		fmt.Fprintf(&lines, "\n  unfamiliar, so it may be none of these: its distance %.3g is above %.3g", a.Distance, f.MaxDistance)
	}
	_, err := fmt.Fprintln(to, lines.String())
	return err
}

// PredictionJSON is one image of `model predict -o json` or `-o jsonl`.
type PredictionJSON struct {
	Image       string      `json:"image"`
	Height      int         `json:"height"` // of the file, in pixels
	Width       int         `json:"width"`
	Predictions []classJSON `json:"predictions"` // the most probable first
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

type classJSON struct {
	Class       int      `json:"class"`
	Name        string   `json:"name"`
	Probability float64  `json:"probability"`
	Threshold   *float64 `json:"threshold,omitempty"` // for multi-label models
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
	if c.Several {
		j.Labels = &[]string{}
	}
	if c.marks() {
		j.Unfamiliar, j.Distance = &a.Unfamiliar, &a.Distance
	}
	for _, class := range c.of(a) {
		j.Predictions = append(j.Predictions, c.classJSON(class))
		if class.Label {
			*j.Labels = append(*j.Labels, class.Name)
		}
	}
	if at := changes.Figure; !at.Empty() {
		j.Figure = &boxJSON{at.Min.X, at.Min.Y, at.Dx(), at.Dy()}
	}
	return j
}

func (c choice) classJSON(class infer.Class) classJSON {
	j := classJSON{Class: class.Index, Name: class.Name, Probability: class.Probability}
	if c.Several {
		j.Threshold = &class.Threshold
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

// csvFormat has a row for an image's most probable class, or for each of its top classes. For a
// multi-label model it has a row for each label, or one row without a label.
type csvFormat struct{ choice }

func (f csvFormat) answer(to io.Writer, a infer.Answer) error {
	var more []string
	if f.marks() {
		more = []string{strconv.FormatBool(a.Unfamiliar), strconv.FormatFloat(float64(a.Distance), 'g', -1, 32)}
	}
	if f.all {
		for _, p := range a.Probabilities() {
			more = append(more, shortest(p))
		}
	}
	classes := a.Labels()
	switch {
	case len(classes) == 0:
		return csvRow(to, a.Image.Name, "", "", "", more)
	case f.top > 0 && f.Several:
		classes = classes[:min(f.top, len(classes))]
	case f.top > 0:
		classes = a.Top(f.top)
	}
	for _, c := range classes {
		if err := csvRow(to, a.Image.Name, c.Name, shortest(c.Probability), "", more); err != nil {
			return err
		}
	}
	return nil
}

// shortest returns the fewest digits that give x back.
func shortest(x float64) string { return strconv.FormatFloat(x, 'g', -1, 64) }

func (f csvFormat) unread(to io.Writer, path string, why error) error {
	return csvRow(to, path, "", "", why.Error(), make([]string, len(f.more())))
}

// more returns the headings of the columns after the first four.
func (f csvFormat) more() (headings []string) {
	if f.marks() {
		headings = []string{"unfamiliar", "distance"}
	}
	if f.all {
		for _, name := range f.Classes {
			headings = append(headings, "score_"+name) // a class may be called "file"
		}
	}
	return headings
}

func csvRow(to io.Writer, path, label, score, problem string, more []string) error {
	return (&csvout.Writer{To: to}).Row(append([]string{csvout.Path(path), csvout.Text(label), score, csvout.Text(problem)}, more...)...)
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
	return &csvDocument{csvout.Writer{To: to}, append([]string{"file", "label", "score", "error"}, f.more()...)}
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
