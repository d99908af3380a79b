package web

import (
	"context"

	"convoy/keys"
)

// Visitor is the person behind a request.
type Visitor struct {
	Name      string
	Role      keys.Role // empty without keys
	WatchOnly bool
	Elsewhere []string // base URLs of this page at the other coordinators
}

type visitorKey struct{}

// WithVisitor returns a context whose requests and calls are made in v's name.
func WithVisitor(ctx context.Context, v Visitor) context.Context {
	return context.WithValue(ctx, visitorKey{}, v)
}

// VisitorOf returns the visitor that WithVisitor put into ctx.
func VisitorOf(ctx context.Context) (Visitor, bool) {
	v, ok := ctx.Value(visitorKey{}).(Visitor)
	return v, ok
}
