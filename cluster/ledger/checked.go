package ledger

import (
	"iter"

	"convoy/api"
	"convoy/digest"
)

// BrokenError reports that a ledger row does not continue the hash chains of the rows before it.
type BrokenError struct {
	Step     uint64 // the step of the bad row; for the record chain, the first step of its Raft entry
	Chain    string // which hash chain is broken: "chain" (the result chain) or "record_chain"
	Held     []byte // the hash that the rows store
	Computed []byte // the hash that was recomputed from the rows' contents
	message  string
}

func (e *BrokenError) Error() string { return e.message }

// Checked passes rows on while it verifies both hash chains. The rows must start with step 0, and chain0 is
// the initial value of the result chain. The iteration ends with an error at the first invalid row. That
// error is a *ledger.BrokenError if a hash does not match. The record chain of a Raft entry whose last rows
// are missing cannot be verified.
func Checked(chain0 digest.Sum, rows iter.Seq2[*api.LedgerRow, error]) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		verifier := chainVerifier{resultChain: chain0}
		for row, err := range rows {
			if err == nil {
				err = verifier.verifyRow(row)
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
