package sheet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"convoy/internal/text/charset"
)

// readJSON reads objects that follow each other or stand in a list. Their keys become columns.
func readJSON(ctx context.Context, text io.Reader, inList bool) (*Table, error) {
	limited := &io.LimitedReader{R: text, N: maxRow}
	d := json.NewDecoder(limited)
	t, columns := &Table{}, map[string]*Column{}
	var err error
	if inList {
		_, err = d.Token()
	}
	for err == nil && d.More() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		limited.N = maxRow
		if _, err = t.AddRow(len(t.Lines) + 1); err == nil {
			err = t.readObject(d, columns)
		}
	}
	if err == nil && inList {
		_, err = d.Token()
	}
	if err == nil {
		if _, err = d.Token(); err == io.EOF {
			return t, nil
		} else if err == nil {
			err = errors.New("more follows the list")
		}
	}
	switch {
	case limited.N == 0:
		return nil, fmt.Errorf("row %d has more than %d bytes: want an object for each image", len(t.Lines), maxRow)
	case isCutOff(err):
		return nil, fmt.Errorf("ends in row %d: the file is cut off, copy it again", max(len(t.Lines), 1))
	}
	return nil, fmt.Errorf(`row %d: %w: want JSON such as {"file_name": "1.jpg", "label": "cat"} in each line`, len(t.Lines), err)
}

// isCutOff reports whether an error of the decoder is about the end of its input. Between tokens that is a SyntaxError,
// which only its text tells from the others.
func isCutOff(err error) bool {
	syntax, is := errors.AsType[*json.SyntaxError](err)
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || is && strings.Contains(syntax.Error(), "unexpected end")
}

// readObject fills the last row.
func (t *Table) readObject(d *json.Decoder, columns map[string]*Column) error {
	if open, err := d.Token(); err != nil {
		return err
	} else if open != json.Delim('{') {
		return errors.New("not an object")
	}
	at := len(t.Lines) - 1
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return err
		}
		heading := Clean(fmt.Sprint(key))
		cell, isList, err := readValue(d)
		if err == nil && columns[heading] == nil {
			columns[heading], err = t.AddColumn(heading)
		}
		if err != nil {
			return err
		}
		if columns[heading].Cells[at] != 0 {
			return fmt.Errorf("the key %.40q occurs twice", heading)
		}
		columns[heading].Lists = columns[heading].Lists || isList
		if err := columns[heading].Set(at, cell); err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}

// readValue returns the text of a string, and other values as they are written.
func readValue(d *json.Decoder) (cell string, isList bool, err error) {
	var raw json.RawMessage
	if err := d.Decode(&raw); err != nil {
		return "", false, err
	}
	cell = charset.UTF8(raw)
	switch raw[0] {
	case 'n':
		cell = Null
	case '"':
		err = json.Unmarshal([]byte(cell), &cell)
	}
	return cell, raw[0] == '[', err
}
