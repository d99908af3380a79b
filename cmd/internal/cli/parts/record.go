package parts

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"
)

// A record is a result in a part's file. The file has one for each image, in their order:
//
//	checksum  8 bytes, of the rest, the part's id and the record's index
//	length    4 bytes, of the data
//	stamp     8 bytes
//	content   8 bytes
//	retry     8 bytes
//	data
type record struct {
	stamp   uint64 // search.Version.Stamp of the image
	content uint64 // Result.Content
	retry   uint64 // the allocation that had a Result.Retry, or 0
	data    []byte // nil if the result is unknown
}

const recordHead = 36

var little = binary.LittleEndian

func checksum(rest []byte, part id, index int) uint64 {
	return xxh3.HashSeed(rest, little.Uint64(part[:])+uint64(index))
}

func (r record) appendTo(file []byte, part id, index int) []byte {
	start := len(file)
	file = little.AppendUint32(little.AppendUint64(file, 0), uint32(len(r.data)))
	for _, field := range [...]uint64{r.stamp, r.content, r.retry} {
		file = little.AppendUint64(file, field)
	}
	file = append(file, r.data...)
	little.PutUint64(file[start:], checksum(file[start+8:], part, index))
	return file
}

// appendRecords appends the records of a file, up to the first damaged one. They point into file.
func appendRecords(records []record, file []byte, part id) []record {
	for index := 0; len(file) >= recordHead; index++ {
		end := recordHead + uint64(little.Uint32(file[8:]))
		if end > uint64(len(file)) || little.Uint64(file) != checksum(file[8:end], part, index) {
			break
		}
		records = append(records, record{little.Uint64(file[12:]), little.Uint64(file[20:]), little.Uint64(file[28:]), file[recordHead:end]})
		file = file[end:]
	}
	return records
}
