package ledger

import (
	"iter"

	"convoy/api"
	"convoy/digest"
)

// BrokenChainError reports that a ledger row does not continue the hash chains of the rows before it.
type BrokenChainError struct {
	// Step is the step of the ledger row whose hash does not match. If the
	// record chain is broken, it is the first step of that row's Raft entry.
	Step uint64
	// ChainName says which of the ledger's hash chains is broken: "chain" for the
	// hash of the gradients, or "record_chain" for the audit hash chain.
	ChainName string
	// StoredHash is the value of the broken hash chain that the ledger rows store.
	StoredHash []byte
	// ComputedHash is the value of the broken hash chain that was recomputed from
	// the ledger rows' contents.
	ComputedHash []byte
	message      string
}

func (e *BrokenChainError) Error() string { return e.message }

// VerifyHashChains passes ledger rows on while it verifies both hash chains. The rows
// must start with step 0, and initialChain is the initial value of the result
// chain, the running hash of the gradients. The iteration ends with an error at
// the first invalid row. That error is a *BrokenChainError if a hash does not match.
// The record chain of a Raft entry whose last rows are missing cannot be
// verified.
func VerifyHashChains(initialChain digest.Sum, rows iter.Seq2[*api.LedgerRow, error]) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		verifier := chainVerifier{gradientChainHash: initialChain}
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
