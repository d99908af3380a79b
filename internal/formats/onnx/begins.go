package onnx

import (
	"bytes"
	"io"
)

// Begins reports whether a file begins as those of Encode do: with any version of the format, and
// the producer's name.
func Begins(file io.Reader) bool {
	const versionBytes, producerField = 2, 2
	want := message{}.text(producerField, "convoy")
	head := make([]byte, versionBytes+len(want))
	_, err := io.ReadFull(file, head)
	return err == nil && bytes.Equal(head[versionBytes:], want)
}
