package labels

import (
	"slices"
	"strconv"

	"convoy/internal/lists"
	"convoy/job"
)

// MissingCodes has the entries of --unlabelled for numeric targets, such as -999 or unknown.
type MissingCodes struct {
	texts   []string
	numbers []float64
}

// MissingCodesOf parses the value of --unlabelled.
func MissingCodesOf(flag string) (c MissingCodes) {
	if flag == "" || flag == job.TableNone {
		return c
	}
	c.texts = lists.Map(separator(",").split(flag), plainNumber)
	for _, code := range c.texts {
		if number, err := strconv.ParseFloat(code, 64); err == nil {
			c.numbers = append(c.numbers, number)
		}
	}
	return c
}

// HasText reports whether a cell is a code. Ask before the cells are parsed: a code need not be a number, nor have
// the notation of its column.
func (c MissingCodes) HasText(cell string) bool { return slices.Contains(c.texts, plainNumber(cell)) }

// HasNumber reports whether a parsed value is a code, however its cell writes it.
func (c MissingCodes) HasNumber(value float64) bool { return slices.Contains(c.numbers, value) }
