package client

import (
	"context"
	"errors"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"convoy/api"
)

// Backup replaces the content of f with a backup of the cluster. It starts again if the leader
// changes. With keys it needs an admin's.
func (c *Client) Backup(ctx context.Context, f *os.File) error {
	open := func(ctx context.Context, jobs services) (grpc.ServerStreamingClient[api.Piece], error) {
		if err := rewind(f); err != nil {
			return nil, err
		}
		return jobs.Backup(ctx, &api.BackupRequest{})
	}
	take := func(p *api.Piece) error {
		_, err := f.Write(p.GetData())
		return err
	}
	err := follow(ctx, c, stream[api.Piece]{open, take, nil, patience{first: c.timeout}})
	if e := (*Error)(nil); errors.As(err, &e) && e.Code == codes.Unimplemented {
		return &Error{e.Code, "the cluster has an earlier release, which writes no backups: stop a coordinator and copy its data folder"}
	}
	return err
}
