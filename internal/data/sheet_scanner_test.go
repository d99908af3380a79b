package data_test

import (
	"bufio"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/sheet"
	"convoy/internal/test/skip"
)

// withoutBlanks trims cells and drops blank rows, as the reader of tables of pixels does.
func withoutBlanks(read func() ([]string, error), comma byte) (rows []string) {
	for {
		row, err := read()
		if err != nil {
			return append(rows, err.Error())
		}
		var cells []string
		for _, cell := range row {
			if cell = strings.TrimSpace(cell); cell != "" || comma != ' ' {
				cells = append(cells, cell)
			}
		}
		if strings.Join(cells, "") != "" {
			rows = append(rows, fmt.Sprintf("%q", cells))
		}
	}
}

// Released versions read tables of pixels with encoding/csv, so the cells must be the same for every
// text. This tries all short ones.
func TestLazyQuotesAreThoseOfEncodingCSV(t *testing.T) {
	skip.Under(t, skip.Emulation, "pins no bits")
	texts, scanned, lines := []string{""}, bufio.NewReader(nil), bufio.NewReader(nil)
	for i := 0; len(texts[i]) < 6; i++ {
		for _, c := range "1\", \r\n" {
			texts = append(texts, texts[i]+string(c))
		}
	}
	toLF := strings.NewReplacer("\r\n", "\n", "\r", "\n")
	for _, text := range texts {
		for _, s := range []sheet.Scanner{{Comma: ',', KeepCR: true}, {Comma: ' ', KeepCR: true}, {Comma: ','}} {
			scanned.Reset(strings.NewReader(text))
			s.Text, s.LazyQuotes, s.Fits = scanned, true, func(int, int) error { return nil }
			lines.Reset(strings.NewReader(text))
			if !s.KeepCR {
				lines.Reset(strings.NewReader(toLF.Replace(text)))
			}
			r := csv.NewReader(lines)
			r.Comma, r.FieldsPerRecord, r.LazyQuotes = rune(s.Comma), -1, true
			if got, want := withoutBlanks(s.Scan, s.Comma), withoutBlanks(r.Read, s.Comma); !slices.Equal(got, want) {
				t.Fatalf("%q with %q between cells, KeepCR %t: %v, want %v", text, s.Comma, s.KeepCR, got, want)
			}
		}
	}
}
