package ledger

import (
	"iter"

	"convoy/api"
	"convoy/digest"
)

// BrokenError means that a row does not continue the chains of the rows before it.
type BrokenError struct {
	Step     uint64 // the row's, or the first of its entry
	Chain    string // "chain", the result chain, or "record_chain"
	Held     []byte // what the rows say
	Computed []byte // what they give
	text     string
}

func (e *BrokenError) Error() string { return e.text }

// Checked returns the rows, which must start with step 0, and checks both chains from
// chain0 = c(0) on. It ends at the first row that does not fit, with a *BrokenError if a
// chain does not link. It cannot check the record chain of an entry whose last rows are
// missing.
func Checked(chain0 digest.Sum, rows iter.Seq2[*api.LedgerRow, error]) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		at := chains{result: chain0}
		for row, err := range rows {
			if err == nil {
				err = at.next(row)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(row, nil) {
				return
			}
		}
	}
}
