package inspect

import (
	"iter"

	"convoy/api"
)

// Rows returns the rows of a run's ledger. Another process may still write to it.
func Rows(run string) (iter.Seq2[*api.LedgerRow, error], error) {
	r, err := OpenRecord(run)
	if err != nil {
		return nil, err
	}
	return r.Rows(), nil
}
