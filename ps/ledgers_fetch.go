package ps

import (
	"errors"
	"fmt"
	"io"
	"time"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/cluster/rpc"
)

// fetchRows downloads a job's ledger rows for the steps [firstStep, endStep)
// and passes them to accept. It tries the other replicas in turn until accept
// returns nil, and stops early after a local disk error.
func (l *ledgerStore) fetchRows(jobID string, firstStep, endStep uint64, accept func([]*api.LedgerRow) error) error {
	errs := []error{errors.New("no other replica has them")}
	for _, m := range l.members.others() {
		rows, err := l.fetchRowsFrom(m.Address, jobID, firstStep, endStep)
		if err == nil {
			err = accept(rows)
		}
		if err == nil || errors.Is(err, ledger.ErrDiskWrite) {
			return err
		}
		errs = append(errs, fmt.Errorf("%s: %w", m.ID, err))
	}
	return fmt.Errorf("fetch rows [%d,%d) of the ledger of job %s: %w", firstStep, endStep, jobID, errors.Join(errs...))
}

func (l *ledgerStore) fetchRowsFrom(address, jobID string, firstStep, endStep uint64) ([]*api.LedgerRow, error) {
	ctx, resetTimer, stop := rpc.WithIdleTimeout(l.ctx, 10*time.Second)
	defer stop()
	client, err := l.members.client(address)
	if err != nil {
		return nil, err
	}
	stream, err := client.FetchRows(ctx, &api.RowsRequest{Job: jobID, From: firstStep})
	if err != nil {
		return nil, err
	}
	var rows []*api.LedgerRow
	for uint64(len(rows)) < endStep-firstStep {
		row, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("it has only %d of them", len(rows))
		}
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
		resetTimer()
	}
	return rows, nil
}
