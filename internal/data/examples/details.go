package examples

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
)

// Details say where an example came from.
type Details struct {
	// File and Source are the name and the absolute path of the file from which embedded pixels were made. Several
	// examples may have one file, with different pixels. Open fills both in for the examples with a Path.
	File   string   `json:"file"`
	Source string   `json:"source"`
	Cells  []string `json:"cells"` // one for each of the Columns, or none
}

// readDetails reads what follows the examples, which may be nothing.
func (f *File) readDetails(lines *json.Decoder) error {
	if !lines.More() {
		return nil
	}
	var header struct {
		Columns []string `json:"columns"`
	}
	if err := lines.Decode(&header); err != nil {
		return err
	}
	f.Columns = header.Columns
	for i := range f.Examples {
		d := &f.Examples[i].Details
		if err := lines.Decode(d); err != nil {
			return fmt.Errorf("the details of example %d: %w", i, err)
		} else if n := len(d.Cells); n > 0 && n != len(f.Columns) {
			return fmt.Errorf("example %d has %d cells for %d columns", i, n, len(f.Columns))
		}
	}
	return nil
}

// nameFiles gives each file one name, however its path was spelled.
func (f *File) nameFiles() {
	names := map[string]string{}
	for i := range f.Examples {
		e := &f.Examples[i]
		if source := cmp.Or(e.Path, e.Source); source != "" {
			e.Source = filepath.Clean(source)
			names[e.Source] = cmp.Or(names[e.Source], e.File, e.Name)
			e.File = names[e.Source]
		}
	}
}

// Title names an example in results, groups and corrections.
func (e Example) Title() string { return filepath.ToSlash(cmp.Or(e.File, e.Name)) }

// SetName returns the name of the data set in the file at path. Python's files with one such name have the same
// images and labels. A suffix tells those with different details apart.
func SetName(path string) string {
	name := strings.TrimSuffix(filepath.Base(path), Ending)
	if strings.HasPrefix(name, "python-") {
		name, _, _ = strings.Cut(name, ".")
	}
	return name
}

// NamesOfClasses returns the ClassNames, or else the classes' numbers.
func (h Header) NamesOfClasses() []string {
	names := h.ClassNames
	for class := len(names); class < h.Classes; class++ {
		names = append(names, strconv.Itoa(class))
	}
	return names
}

// Corrections returns what finds the set's tables of corrections. Its own table lies beside the file. That has
// the set's name, because a row for data[14] must not reach another set.
func (f *File) Corrections() *corrections.List {
	classes := f.NamesOfClasses()
	own := filepath.Join(filepath.Dir(f.path), SetName(f.path)+"-corrections.csv")
	return corrections.NewList(own, lists.Map(f.Examples, func(e Example) corrections.Image {
		m := corrections.Image{Name: e.Title(), Source: e.Source}
		if len(e.Labels) == 1 {
			m.Class = classes[e.Labels[0]]
		}
		return m
	}))
}
