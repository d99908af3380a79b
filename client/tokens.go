package client

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/keys"
)

// EnableTokens gives the cluster its authority's private keys, so that it can admit newcomers. It
// needs an admin's key, like most calls about tokens. Repeating it tells the cluster of keys that
// the authority has made since.
func (c *Client) EnableTokens(ctx context.Context, a *keys.Authority) (*api.TokenList, error) {
	issuer, err := a.Export()
	if err != nil {
		return nil, err
	}
	issued, err := a.List()
	if err != nil {
		return nil, err
	}
	request := &api.TokensEnable{Issuer: issuer}
	for _, k := range issued {
		request.Keys = append(request.Keys, &api.KeyRecord{Name: k.Name, Role: string(k.Role), Serial: k.Serial()})
	}
	// The authority has no record of keys from Provide and LocalKey, and no newcomer may get their names.
	if own := c.Key(); own.IsLocal() || own != nil && own.Self().Role == keys.Coordinator {
		request.Keys = append(request.Keys, &api.KeyRecord{Name: own.Self().Name, Role: string(own.Self().Role), Serial: own.Serial()})
	}
	return call(ctx, c, c.timeout, replica.EnableTokens, request)
}

// enableLocalTokens gives a cluster of this account its authority, unless it has that already. This
// waits until the owner wants a token, so that other stores do not contain the authority.
func (c *Client) enableLocalTokens(ctx context.Context) error {
	if c.local == nil {
		return nil
	}
	_, err := c.Tokens(ctx)
	if own := c.local.accepted.Load(); own != nil && hasCode(err, codes.FailedPrecondition) {
		_, err = c.EnableTokens(ctx, own.authority)
	}
	return err
}

// CreateToken returns a token that admits newcomers of a role. With 0 uses there is no limit.
func (c *Client) CreateToken(ctx context.Context, role keys.Role, valid time.Duration, uses uint16) (string, error) {
	if err := c.enableLocalTokens(ctx); err != nil {
		return "", err
	}
	request := &api.CreateTokenRequest{Role: string(role), ValidSeconds: int64(valid / time.Second), Uses: uint32(uses)}
	answer, err := call(ctx, c, c.timeout, replica.CreateToken, request)
	return answer.GetToken(), err
}

// CreatePersonalToken returns a token that gives the person with a name another key. Users may make
// one for themselves. Without a role, it has that of the person's key, or else the role user.
func (c *Client) CreatePersonalToken(ctx context.Context, person keys.Identity, valid time.Duration, uses uint16) (string, error) {
	if err := c.enableLocalTokens(ctx); err != nil {
		return "", err
	}
	terms := &api.CreateTokenRequest{Role: string(person.Role), ValidSeconds: int64(valid / time.Second), Uses: uint32(uses)}
	answer, err := call(ctx, c, c.timeout, replica.CreatePersonalToken, &api.PersonalTokenRequest{Name: person.Name, Terms: terms})
	return answer.GetToken(), err
}

// Tokens returns the tokens without their secrets, and the keys that the cluster knows of.
func (c *Client) Tokens(ctx context.Context) (*api.TokenList, error) {
	return call(ctx, c, c.timeout, replica.ListTokens, &api.ListTokensRequest{})
}

// RevokeTokens stops further uses of tokens, given by their IDs or their whole texts.
func (c *Client) RevokeTokens(ctx context.Context, tokens ...string) (*api.TokenList, error) {
	return call(ctx, c, c.timeout, replica.RevokeTokens, &api.RevokeTokensRequest{Tokens: tokens})
}

// Evict revokes the keys and personal tokens of these names, and ends their connections.
func (c *Client) Evict(ctx context.Context, names ...string) (*api.TokenList, error) {
	return call(ctx, c, c.timeout, replica.Evict, &api.EvictRequest{Names: names})
}
