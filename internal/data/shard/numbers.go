package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"convoy/internal/data/dataset"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/host"
)

// A set for regression has a table of numbers, whose rows its labels index. The table may be too large for a
// manifest, so it is cut into pages of little-endian float64, and zeros fill the last. The pages are the
// images of one more split, with the label 0. So all code that stores, sends or repairs shards serves them too.
const (
	Numbers     = "numbers" // the name of that split
	PageNumbers = 2048
	PageBytes   = 8 * PageNumbers
)

// of returns the format of a split's shards.
func (f Format) of(split string) Format {
	if split != Numbers {
		return f
	}
	return Format{Set: f.Set, Shape: dataset.Shape{Channels: 1, Height: 1, Width: PageBytes}, Labels: 1}
}

// Pages returns how many pages hold n numbers.
func Pages(n int) int { return (n + PageNumbers - 1) / PageNumbers }

func page(table []float64, i int) []float64 {
	return table[i*PageNumbers : min((i+1)*PageNumbers, len(table))]
}

// PagesOf returns the Reader of a table's pages.
func PagesOf(table []float64) Reader {
	return func(i int, content []byte) (int, error) {
		clear(content)
		for k, number := range page(table, i) {
			binary.LittleEndian.PutUint64(content[8*k:], math.Float64bits(number))
		}
		return 0, nil
	}
}

// ReadTable returns the n numbers that the split of Numbers holds.
func (r *Split) ReadTable(n int) ([]float64, error) {
	if err := host.Afford("the table of targets", 8*int64(n), "use fewer targets or examples"); err != nil {
		return nil, err
	}
	const requests = 8 // at a time, if pages are streamed
	table := make([]float64, n)
	return table, threads.For(context.Background(), r.Len(), requests, func(i int) error {
		content, _ := r.Record(i, nil)
		if len(content) != PageBytes {
			return errors.New("the table of targets is not available")
		}
		numbers := page(table, i)
		for k := range numbers {
			numbers[k] = math.Float64frombits(binary.LittleEndian.Uint64(content[8*k:]))
		}
		return dataset.CheckNumbers(numbers)
	})
}
