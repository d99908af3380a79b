package rules

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"convoy/internal/data/dataset"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/internal/text/charset"
)

// A sidecar is a file with the labels of one image, such as KEY.cls beside KEY.jpg in WebDataset. The
// sidecars with one ending are joined into a table, so everything that holds for tables holds for them.

// sidecarEndings are tried without a flag.
var sidecarEndings = []string{".cls", ".class", ".label", ".labels", ".lbl", ".lab", ".tags", ".json", ".txt"}

const (
	sidecarColumn   = "__image__" // names the images in the joined table
	maxSidecarBytes = 16 << 20
	maxFieldBytes   = 4 << 10 // longer values are not labels
)

// isEnding reports whether the value of --labels is an ending, such as .cls.
var isEnding = regexp.MustCompile(`^(\.\w+)+$`).MatchString

// sidecarKeys returns the names that an image's sidecar may have before its ending. WebDataset's key ends
// at the first dot.
func sidecarKeys(image string) []string {
	key, _, _ := strings.Cut(image, ".")
	return []string{image, withoutEnding(image), key}
}

// sidecars pairs images with files of an ending: in the same folder, or else in a parallel folder of labels.
func (v *inventory) sidecars(ending string) (images, files []string) {
	beside, apart := map[[2]string]string{}, map[[2]string]string{}
	for f := range v.top.Walk {
		for _, name := range f.Others {
			if cut := len(name) - len(ending); cut > 0 && strings.EqualFold(name[cut:], ending) {
				beside[[2]string{f.Path, name[:cut]}] = filepath.Join(f.Path, name)
				if len(f.Images) == 0 {
					apart[[2]string{parallelKey(f.Path), name[:cut]}] = filepath.Join(f.Path, name)
				}
			}
		}
	}
	for f := range v.top.Walk {
		if len(beside) == 0 {
			break
		}
		dir := parallelKey(f.Path)
		for _, name := range f.Images {
			for _, key := range sidecarKeys(name) {
				if file := cmp.Or(beside[[2]string{f.Path, key}], apart[[2]string{dir, key}]); file != "" {
					images, files = append(images, filepath.Join(f.Path, name)), append(files, file)
					break
				}
			}
		}
	}
	return images, files
}

var parallelWords = vocabulary("ann json txt cls meta metadata")

// parallelKey is equal for folders such as images/train and labels/train.
func parallelKey(dir string) string {
	return filepath.Join(slices.DeleteFunc(strings.Split(dir, string(filepath.Separator)), func(name string) bool {
		return parallelWords.spell(name) || imageWords.spell(name) || markingWords.spell(name)
	})...)
}

// joinSidecars shows the sidecars with an ending as one table, and returns its reader and its path.
func (v *inventory) joinSidecars(ctx context.Context, ending string) (l *labelled, path string, err error) {
	path = "*" + ending
	l = v.reader(path)
	l.o.Table.FileColumn = sidecarColumn
	images, files := v.sidecars(ending)
	if len(images) == 0 {
		return l, path, fmt.Errorf("--labels %s: no image in %s has a file of its name with this ending: name another ending, or a table", ending, v.at.Path)
	} else if err := dataset.AffordExamples(len(images), 2*dataset.FileBytes); err != nil {
		return l, path, err
	}
	if v.joined[path] == len(files) {
		return l, path, nil
	}
	rows := make([][]byte, len(images))
	reach := v.at.Prefetch(len(files), func(i int) string { return files[i] }, tree.HeadBytes)
	err = threads.For(ctx, len(rows), len(rows), func(i int) error {
		reach(i)
		fields, err := v.readSidecar(ctx, files[i])
		if err != nil {
			return fmt.Errorf("%s: %w: correct the file, or leave it out with --exclude", v.at.Join(files[i]), err)
		}
		fields[sidecarColumn] = tree.Slashed(images[i])
		rows[i], err = json.Marshal(fields)
		return err
	})
	if err == nil {
		v.joined[path] = len(files)
	}
	maps.DeleteFunc(v.sheets, func(key [4]string, _ *sheet.Table) bool { return key[0] == l.full(path) })
	table := bytes.NewReader(bytes.Join(rows, []byte("\n")))
	v.at.Tree.Made[l.full(path)] = io.NewSectionReader(table, 0, table.Size())
	return l, path, err
}

// yoloBox matches a line of labels for object detection.
var yoloBox = regexp.MustCompile(`^\d+\s+[01]\.\d+(\s+[-\d.e]+){3,}$`)

// readSidecar returns the fields of a JSON object. Other content is the field label, with a label in each line.
func (v *inventory) readSidecar(ctx context.Context, path string) (fields map[string]any, err error) {
	content, err := v.readText(ctx, path, maxSidecarBytes)
	if err != nil {
		return nil, err
	}
	fields = map[string]any{}
	if content = sheet.Clean(content); strings.EqualFold(filepath.Ext(path), ".json") && content != "" {
		var value json.RawMessage
		if err := json.Unmarshal([]byte(content), &value); err != nil {
			return nil, err
		}
		flatten(fields, "", value)
		return fields, nil
	}
	switch lines := linesOf(content); {
	case len(content) > maxFieldBytes:
		return nil, fmt.Errorf("has %d bytes, which is too long for labels", len(content))
	case slices.ContainsFunc(lines, yoloBox.MatchString):
		fields["xmin"] = content // no reader takes this column for labels
	case len(lines) > 1:
		fields["label"] = lines
	case len(lines) == 1:
		fields["label"] = lines[0]
	}
	return fields, nil
}

// flatten adds a JSON value to fields. The fields of inner objects get names such as meta.label.
func flatten(fields map[string]any, name string, value json.RawMessage) {
	const deepest = 4
	var object map[string]json.RawMessage
	if value[0] == '{' && strings.Count(name, ".") < deepest && json.Unmarshal(value, &object) == nil {
		for _, key := range slices.Sorted(maps.Keys(object)) {
			flatten(fields, name+"."+key, object[key])
		}
	} else if len(value) <= maxFieldBytes {
		fields[cmp.Or(strings.TrimPrefix(name, "."), "label")] = value
	}
}

// readText returns the content of a text file of at most limit bytes.
func (v *inventory) readText(ctx context.Context, path string, limit int64) (string, error) {
	var b []byte
	keep := func(r io.Reader) (err error) {
		if b, err = io.ReadAll(io.LimitReader(r, limit+1)); int64(len(b)) > limit {
			return fmt.Errorf("has more than %d bytes", limit)
		}
		return err
	}
	err := tree.WithFile(v.at.Tree, v.full(path), func(file *io.SectionReader) error { return keep(file) })
	if err == nil && slices.ContainsFunc(b, func(c byte) bool { return c == 0 || c >= utf8.RuneSelf }) { // decoding costs more than reading a sidecar
		err = v.at.Tree.WithText(ctx, v.full(path), func(r io.Reader) error {
			text, _, err := charset.Decode(r)
			if err != nil {
				return err
			}
			return keep(text)
		})
	}
	return charset.UTF8(b), err
}

// linesOf returns the lines that are not blank, without the space around them.
func linesOf(content string) (lines []string) {
	for line := range strings.FieldsFuncSeq(content, func(r rune) bool { return r == '\n' || r == '\r' }) {
		if line = sheet.Clean(line); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// readSidecars reads the labels in the files with an ending.
func (v *inventory) readSidecars(ctx context.Context, ending string) (*listing, error) {
	if v.o.Table.FileColumn != "" {
		return nil, fmt.Errorf("the %s files belong to the images of their names: leave out --file-column", ending)
	}
	l, path, err := v.joinSidecars(ctx, ending)
	if err != nil {
		return nil, err
	}
	s, err := l.read(ctx, path)
	if err != nil {
		return nil, err
	}
	s.tables[0].ending, s.labelsFrom = ending, sidecarSource(ending)
	if t := s.tables[0]; len(t.Columns) > 2 {
		s.labelsFrom = fmt.Sprintf("the field %s of %s", t.Labels, s.labelsFrom)
	}
	s.Notes = slices.DeleteFunc(s.Notes, func(n notice.Notice) bool { return strings.Contains(n.String(), sidecarColumn) })
	return s, nil
}

func sidecarSource(ending string) string { return "each image's " + ending + " file" }
