package follow

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math/bits"
)

// A TFRecord is a length, its checksum, the data and their checksum.
const (
	headBytes, tailBytes = 12, 4
	maxRecord            = 64 << 20 // bytes; far more than a job file
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendChecked(to, data []byte) []byte {
	masked := bits.RotateLeft32(crc32.Checksum(data, castagnoli), 17) + 0xa282ead8
	return binary.LittleEndian.AppendUint32(append(to, data...), masked)
}

func record(data []byte) []byte {
	return appendChecked(appendChecked(nil, binary.LittleEndian.AppendUint64(nil, uint64(len(data)))), data)
}

// readRecord returns the next record's data. It returns io.EOF at a torn or damaged one too.
func readRecord(in io.Reader) ([]byte, error) {
	length, err := readChecked(in, headBytes-tailBytes)
	if err != nil {
		return nil, err
	}
	return readChecked(in, min(binary.LittleEndian.Uint64(length), maxRecord))
}

func readChecked(in io.Reader, n uint64) ([]byte, error) {
	b := make([]byte, n+tailBytes)
	_, err := io.ReadFull(in, b)
	if errors.Is(err, io.ErrUnexpectedEOF) || err == nil && !bytes.Equal(b, appendChecked(nil, b[:n])) {
		err = io.EOF
	}
	return b[:n], err
}
