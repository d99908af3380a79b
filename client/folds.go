package client

import (
	"context"

	"convoy/api"
)

// HeldOut returns the held-out predictions of a trained job with data.folds, as held-out.json has
// them, but without the names of the files. It waits for the folds, and tells progress how many
// have their predictions. progress may be nil.
func (c *Client) HeldOut(ctx context.Context, job string, progress func(folds int)) (content []byte, err error) {
	for {
		reply, err := call(ctx, c, c.timeout, replica.HeldOut, &api.HeldOutRequest{Job: job, Offset: uint64(len(content))})
		if err != nil {
			return nil, err
		}
		if content = append(content, reply.GetContent()...); reply.GetSize() > 0 && uint64(len(content)) >= reply.GetSize() {
			return content, nil
		}
		if progress != nil && reply.GetSize() == 0 {
			progress(int(reply.GetDone()))
		}
	}
}
