package ledger

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"math"

	"convoy/api"
	"convoy/digest"
	"convoy/job"
)

// RowsFromCommit converts a committed Raft entry to one ledger row for each of its steps. unixNanos is the
// proposer's clock, and recordChain is the result of NextRecordChainHash for the entry. Each row lists its workers in
// full, even if the entry says "same as the previous row", so that a row can be read alone. If the entry's
// digests have the wrong length, Ledger.Append rejects the rows.
func RowsFromCommit(seq job.Sequence, c *api.StepCommit, unixNanos int64, recordChain []byte) []*api.LedgerRow {
	rows := make([]*api.LedgerRow, len(c.Rows))
	chain, _ := digest.FromBytes(c.ChainBefore)
	var workers []string
	var shares []*api.Share
	for i, r := range c.Rows {
		step := seq.At(int(c.First) + i)
		var g digest.Gradient
		copy(g[:], r.GradientDigest)
		chain = digest.Next(chain, g)
		if len(r.Shares) > 0 {
			workers, shares = dropUnusedWorkersAndReindex(c.Workers, r.Shares)
		}
		rows[i] = &api.LedgerRow{
			Step: c.First + uint64(i), Evaluation: step.Evaluation, Validation: step.Validation, Final: step.Final, Blank: step.Blank, Epoch: uint32(step.Epoch) + 1,
			Chain: bytes.Clone(chain[:]), GradientDigest: r.GradientDigest,
			LossSum: r.LossSum, Correct: r.Correct, Top5: r.Top5, Examples: r.Examples, StateDigest: r.StateDigest, Audited: r.Audited,
			Workers: workers, Shares: shares, UnixNanos: unixNanos, PublishedUs: r.PublishedUs, TookUs: r.TookUs, RecordChain: recordChain, Measured: r.Measured,
		}
	}
	return rows
}

// dropUnusedWorkersAndReindex reduces a Raft entry's table of worker names to the workers that computed
// one step, in order of first use. It returns the step's micro-batch assignments with indices into the
// reduced table.
func dropUnusedWorkersAndReindex(table []string, shares []*api.Share) (workers []string, renamed []*api.Share) {
	index := map[uint32]uint32{}
	for _, s := range shares {
		i, found := index[s.Worker]
		if !found {
			i = uint32(len(workers))
			index[s.Worker] = i
			workers = append(workers, workerName(table, s.Worker))
		}
		renamed = append(renamed, &api.Share{Worker: i, Low: s.Low, High: s.High})
	}
	return workers, renamed
}

// workerName looks up a worker's name by its index in a table. It returns "" if the index is out of range.
func workerName(table []string, worker uint32) string {
	if int64(worker) < int64(len(table)) {
		return table[worker]
	}
	return ""
}

// NextRecordChainHash returns the value of the record chain, the ledger's audit hash chain, after a Raft entry. The
// value is the SHA-256 of the previous value (nil before the first entry), the proposer's clock, and the
// entry's steps, sums, digests, times, audits and micro-batch assignments with the workers' names.
//
// The hash does not cover the job's ID, so it can be recomputed from the rows. Nor does it cover the
// fields Measured and TookUs, which older clients do not know.
func NextRecordChainHash(prev []byte, entry *api.StepCommit, unixNanos int64) []byte {
	r := newRecordChainHasher(prev, entry.First, entry.ChainBefore, unixNanos)
	var shares []*api.Share
	for _, row := range entry.Rows {
		if len(row.Shares) > 0 {
			shares = row.Shares
		}
		r.writeRow(row, entry.Workers, shares)
	}
	return r.sum()
}

// A recordChainHasher hashes the rows of one Raft entry, to compute the next value of the record chain.
type recordChainHasher struct{ h hash.Hash }

func newRecordChainHasher(prev []byte, firstStep uint64, chainBefore []byte, unixNanos int64) *recordChainHasher {
	r := &recordChainHasher{sha256.New()}
	r.writeBytes([]byte("convoy record 2"))
	r.writeBytes(prev)
	r.writeUint(uint64(unixNanos))
	r.writeUint(firstStep)
	r.writeBytes(chainBefore)
	return r
}

// hashedRow has the fields of a step that the record chain hashes. The rows of a Raft entry and the rows of
// the ledger both implement it.
type hashedRow interface {
	GetGradientDigest() []byte
	GetLossSum() float64
	GetCorrect() uint32
	GetTop5() uint32
	GetExamples() uint32
	GetStateDigest() []byte
	GetAudited() uint32
	GetPublishedUs() uint32
}

func (r *recordChainHasher) writeRow(row hashedRow, workers []string, shares []*api.Share) {
	r.writeBytes(row.GetGradientDigest())
	r.writeUint(math.Float64bits(row.GetLossSum()))
	r.writeUint(uint64(row.GetCorrect()))
	r.writeUint(uint64(row.GetTop5()))
	r.writeUint(uint64(row.GetExamples()))
	r.writeBytes(row.GetStateDigest())
	r.writeUint(uint64(len(shares)))
	for _, s := range shares {
		r.writeBytes([]byte(workerName(workers, s.Worker)))
		r.writeUint(uint64(s.Low))
		r.writeUint(uint64(s.High))
	}
	r.writeFieldIfNonZero("audited", row.GetAudited())
	r.writeFieldIfNonZero("published", row.GetPublishedUs())
}

// writeFieldIfNonZero hashes a named value only if it is not zero. So rows without the field, such as those
// of older releases, keep their hash.
func (r *recordChainHasher) writeFieldIfNonZero(name string, n uint32) {
	if n > 0 {
		r.writeBytes([]byte(name))
		r.writeUint(uint64(n))
	}
}

func (r *recordChainHasher) sum() []byte { return r.h.Sum(nil) }

func (r *recordChainHasher) writeBytes(b []byte) {
	r.writeUint(uint64(len(b)))
	r.h.Write(b) // writing to a hash never fails
}

func (r *recordChainHasher) writeUint(u uint64) {
	r.h.Write(binary.LittleEndian.AppendUint64(nil, u))
}

// A chainVerifier recomputes both hash chains along consecutive ledger rows. Every row of a Raft entry stores
// the record chain's value after the complete entry. So an entry ends at the row where the computed hash
// equals the stored one. If the rows stop within an entry, that entry is verified once the rest arrives.
type chainVerifier struct {
	// nextStep is the step number that the next ledger row must have.
	nextStep uint64
	// gradientChainHash is the running hash of the gradients of all steps before
	// nextStep.
	gradientChainHash digest.Sum
	// recordChain is the value of the ledger's audit hash chain after the last
	// Raft entry whose rows have all been verified.
	recordChain []byte
	// raftEntryHasher hashes the ledger rows of the Raft entry that is being
	// verified. It is nil between entries.
	raftEntryHasher *recordChainHasher
	// raftEntryFirstStep is the first step that the Raft entry under verification
	// commits.
	raftEntryFirstStep uint64
	// entryRecordChain is the value of the audit hash chain that all ledger
	// rows of the Raft entry under verification must store.
	entryRecordChain []byte
}

// clone returns a deep copy of the verifier, which can check further rows without affecting the original.
func (v *chainVerifier) clone() chainVerifier {
	n := *v
	if v.raftEntryHasher != nil {
		h, err := v.raftEntryHasher.h.(hash.Cloner).Clone()
		if err != nil {
			panic(err) // unreachable, because SHA-256 supports cloning
		}
		n.raftEntryHasher = &recordChainHasher{h}
	}
	return n
}

// verifyRow checks that a row continues both hash chains, and advances the verifier past it. After an error
// the verifier must not be used.
func (v *chainVerifier) verifyRow(r *api.LedgerRow) error {
	g := r.GradientDigest
	switch {
	case r.Step != v.nextStep:
		return fmt.Errorf("row of step %d where step %d is due", r.Step, v.nextStep)
	case len(g) != len(digest.Gradient{}):
		return fmt.Errorf("step %d: a gradient's digest of %d bytes", r.Step, len(g))
	case len(r.StateDigest) != 0 && len(r.StateDigest) != len(digest.Sum{}):
		return fmt.Errorf("step %d: a state's digest of %d bytes", r.Step, len(r.StateDigest))
	}
	after := digest.Next(v.gradientChainHash, digest.Gradient(g))
	if !bytes.Equal(after[:], r.Chain) {
		return &BrokenChainError{
			r.Step, "chain", clampToDigestLength(r.Chain), after[:],
			fmt.Sprintf("step %d: the row says chain %x, its gradient gives %s: the row is of another run or was altered", r.Step, clampToDigestLength(r.Chain), after),
		}
	}
	if v.raftEntryHasher == nil {
		v.raftEntryHasher, v.raftEntryFirstStep, v.entryRecordChain = newRecordChainHasher(v.recordChain, r.Step, v.gradientChainHash[:], r.UnixNanos), r.Step, r.RecordChain
	}
	if !bytes.Equal(v.entryRecordChain, r.RecordChain) {
		return &BrokenChainError{
			v.raftEntryFirstStep, "record_chain", clampToDigestLength(v.entryRecordChain), v.raftEntryHasher.sum(),
			fmt.Sprintf("steps %d to %d: the rows do not give the record chain %x that they name: one of them was altered", v.raftEntryFirstStep, r.Step-1, clampToDigestLength(v.entryRecordChain)),
		}
	}
	v.raftEntryHasher.writeRow(r, r.Workers, r.Shares)
	if bytes.Equal(v.raftEntryHasher.sum(), r.RecordChain) {
		v.recordChain, v.raftEntryHasher = r.RecordChain, nil
	}
	v.nextStep, v.gradientChainHash = v.nextStep+1, after
	return nil
}

func clampToDigestLength(b []byte) []byte { return b[:min(len(b), len(digest.Sum{}))] }
