package client

import (
	"cmp"
	"context"
	"fmt"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/system/paths"
)

// provide lets the cluster read a set at its place, or else uploads it. It returns the canonical
// manifest.
func (c *Client) provide(ctx context.Context, set *core.Set) ([]byte, error) {
	if set.Place == "" {
		return c.upload(ctx, set.Manifest, set.Shard)
	}
	answer, err := c.offer(ctx, set.Manifest, set.Place)
	if err != nil || answer.Declined == "" && !answer.Stored {
		return set.Manifest.Canonical(), err
	}
	// In a cluster without places, uploading a folder is nothing to remark on.
	if c.note != nil && !answer.Stored && (!answer.NoPlaces || paths.IsS3(set.Place)) {
		c.note(fmt.Sprintf("%s is uploaded, not read in place: %s", set.Manifest.Title(), answer.Declined))
	}
	return c.upload(ctx, set.Manifest, set.Shard)
}

// Place tells the cluster where a set lies, as after it has moved: see data.Set.Place. The jobs that
// have the set continue from there. Submit does this too.
func (c *Client) Place(ctx context.Context, m core.Manifest, at string) error {
	answer, err := c.offer(ctx, m, at)
	if err == nil && answer.Declined != "" {
		err = fmt.Errorf("%s cannot be read in place: %s", m.Title(), answer.Declined)
	}
	return err
}

// offer names a set's place in each spelling, until the cluster takes one.
func (c *Client) offer(ctx context.Context, m core.Manifest, at string) (first *api.PlaceSetResponse, _ error) {
	for _, name := range paths.Spellings(at) {
		answer, err := c.placeSet(ctx, m.Canonical(), name)
		if err != nil || answer.Declined == "" {
			return answer, err
		}
		first = cmp.Or(first, answer)
	}
	return first, nil
}

func (c *Client) placeSet(ctx context.Context, manifest []byte, name string) (*api.PlaceSetResponse, error) {
	return call(ctx, c, ManifestLimit(c.timeout, manifest), replica.PlaceSet, &api.PlaceSetRequest{Manifest: manifest, Place: name})
}
