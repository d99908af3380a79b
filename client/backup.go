package client

import (
	"context"
	"os"

	"google.golang.org/grpc/codes"

	"convoy/api"
)

// Backup replaces the content of f with a backup of the cluster. It starts again if the leader
// changes. With keys it needs an admin's.
func (c *Client) Backup(ctx context.Context, f *os.File) error {
	err := c.download(ctx, "downloading the backup", f, patience{first: c.timeout}, func(ctx context.Context, r replica) (pieceStream, error) {
		return r.Backup(ctx, &api.BackupRequest{})
	})
	if hasCode(err, codes.Unimplemented) {
		return &Error{codes.Unimplemented, "the cluster has an earlier release, which writes no backups: stop a coordinator and copy its data folder"}
	}
	return err
}
