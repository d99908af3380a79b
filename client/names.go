package client

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/job"
)

// putNames sends the file names of a set whose job has been submitted. The job does not need them,
// so a failure is not reported.
func (c *Client) putNames(ctx context.Context, set *core.Set) {
	if set == nil {
		return
	}
	if packed, err := set.PackedNames(); err == nil && packed != nil && len(packed) <= core.MaxNamesBytes {
		sum := set.Manifest.Digest()
		_, _ = call(ctx, c, ManifestLimit(c.timeout, packed), replica.PutNames, &api.NameList{Digest: sum[:], Packed: packed})
	}
}

// FileNames downloads the list of the files that the examples of a job's data set came from, for
// (*data.Set).UseNames. It returns nil if the cluster has none.
func (c *Client) FileNames(ctx context.Context, d job.Data) ([]byte, error) {
	if core.Builtin(d.Name) {
		return nil, nil
	}
	sum, err := digest.Parse(d.Manifest)
	if err != nil {
		return nil, err
	}
	return c.Sets().fileNames(ctx, sum)
}

func (s Sets) fileNames(ctx context.Context, manifest digest.Sum) ([]byte, error) {
	none := false
	list, err := Ask(ctx, s.Replicas, time.Minute, func(ctx context.Context, conn grpc.ClientConnInterface) (*api.NameList, error) {
		list, err := api.NewFileNamesClient(conn).FetchNames(ctx, &api.FetchNamesRequest{Digest: manifest[:]})
		none = none || hasCode(sentence(err), codes.NotFound)
		return list, err
	})
	if none {
		err = nil
	}
	return list.GetPacked(), err
}
