// Package door listens for the page's visitors and decides who may enter.
package door

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"convoy/cmd/internal/web"
)

// Loopback reports whether a host, with or without a port, can only mean this machine.
func Loopback(address string) bool {
	host := (&url.URL{Host: address}).Hostname()
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// Serve serves the page until ctx ends. root is its path, and ends in a slash.
func Serve(ctx context.Context, l net.Listener, root string, c web.Cluster) error {
	s := &http.Server{
		Handler: handler(root, c), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 64 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the page: %w", err)
	}
	return nil
}

func handler(root string, c web.Cluster) http.Handler {
	mux := http.NewServeMux()
	mux.Handle(root, http.StripPrefix(strings.TrimSuffix(root, "/"), web.New(c)))
	sameOrigin := http.NewCrossOriginProtection().Handler(mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !Loopback(r.Host) { // a foreign site can make its own name resolve to this machine
			http.Error(w, "unknown host: open the page at localhost or 127.0.0.1", http.StatusForbidden)
			return
		}
		sameOrigin.ServeHTTP(w, r.WithContext(web.WithVisitor(r.Context(), web.Visitor{})))
	})
}
