package ps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"convoy/api"
	"convoy/cluster/ledger"
)

// fetch gets rows [from, to) of a job from the first other replica whose rows take accepts.
func (l *ledgers) fetch(job string, from, to uint64, take func([]*api.LedgerRow) error) error {
	errs := []error{errors.New("no other replica has them")}
	for _, m := range l.members.others() {
		rows, err := l.fetchFrom(m.Address, job, from, to)
		if err == nil {
			err = take(rows)
		}
		if err == nil || errors.Is(err, ledger.ErrDisk) {
			return err
		}
		errs = append(errs, fmt.Errorf("%s: %w", m.ID, err))
	}
	return fmt.Errorf("fetch rows [%d,%d) of the ledger of job %s: %w", from, to, job, errors.Join(errs...))
}

func (l *ledgers) fetchFrom(address, job string, from, to uint64) ([]*api.LedgerRow, error) {
	ctx, cancel := context.WithTimeout(l.ctx, 10*time.Second)
	defer cancel()
	client, err := l.members.client(address)
	if err != nil {
		return nil, err
	}
	stream, err := client.FetchRows(ctx, &api.RowsRequest{Job: job, From: from})
	if err != nil {
		return nil, err
	}
	var rows []*api.LedgerRow
	for uint64(len(rows)) < to-from {
		row, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("it has only %d of them", len(rows))
		}
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}
