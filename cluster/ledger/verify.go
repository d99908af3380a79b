package ledger

import (
	"iter"

	"convoy/api"
	"convoy/digest"
)

// BrokenError reports that a ledger row does not continue the hash chains of the rows before it.
type BrokenError struct {
	// Step is the step of the ledger row whose hash does not match. If the
	// record chain is broken, it is the first step of that row's Raft entry.
	Step uint64
	// Chain says which of the ledger's hash chains is broken: "chain" for the
	// hash of the gradients, or "record_chain" for the audit hash chain.
	Chain string
	// Held is the value of the broken hash chain that the ledger rows store.
	Held []byte
	// Computed is the value of the broken hash chain that was recomputed from
	// the ledger rows' contents.
	Computed []byte
	message  string
}

func (e *BrokenError) Error() string { return e.message }

// Checked passes ledger rows on while it verifies both hash chains. The rows
// must start with step 0, and initialChain is the initial value of the result
// chain, the running hash of the gradients. The iteration ends with an error at
// the first invalid row. That error is a *BrokenError if a hash does not match.
// The record chain of a Raft entry whose last rows are missing cannot be
// verified.
func Checked(initialChain digest.Sum, rows iter.Seq2[*api.LedgerRow, error]) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		verifier := chainVerifier{resultChain: initialChain}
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
