package outfile

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"regexp"
)

// This file writes a matrix of float32 in NumPy's format, version 1.0, row by row.

// headerBytes leaves room for any shape. The format wants a multiple of 64.
const headerBytes = 128

const magic = "\x93NUMPY\x01\x00\x76\x00" // with the version, and the length of the header's rest

// A NPYWriter writes a matrix whose number of rows is not known in advance.
type NPYWriter struct {
	file          *os.File
	buffer        *bufio.Writer
	rows, columns int
}

// NewNPYWriter begins a matrix in an empty file.
func NewNPYWriter(f *os.File, columns int) *NPYWriter {
	return &NPYWriter{file: f, buffer: bufio.NewWriterSize(io.NewOffsetWriter(f, headerBytes), 64<<10), columns: columns}
}

// Write adds a row.
func (w *NPYWriter) Write(row []float32) error {
	if len(row) != w.columns {
		return fmt.Errorf("a row of %d values in a matrix of %d columns", len(row), w.columns)
	}
	w.rows++
	return binary.Write(w.buffer, binary.LittleEndian, row)
}

// Finish completes the file. It does not close it.
func (w *NPYWriter) Finish() error {
	if err := w.buffer.Flush(); err != nil {
		return err
	}
	fields := fmt.Sprintf("{'descr': '<f4', 'fortran_order': False, 'shape': (%d, %d)}", w.rows, w.columns)
	_, err := w.file.WriteAt(fmt.Appendf(nil, "%s%-*s\n", magic, headerBytes-len(magic)-1, fields), 0)
	return err
}

// NumPy itself writes a comma behind the shape.
var ownFields = regexp.MustCompile(`^\{'descr': '<f4', 'fortran_order': False, 'shape': \(\d+, \d+\)\} +\n$`)

// isOwnNPY reports whether a file is from an NPYWriter.
func isOwnNPY(r io.Reader) bool {
	header := make([]byte, headerBytes)
	_, err := io.ReadFull(r, header)
	return err == nil && string(header[:len(magic)]) == magic && ownFields.Match(header[len(magic):])
}
