package auth

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"convoy/keys"
)

// Callers authenticates the clients of the inference server, by the token or by a user's or an
// admin's key. The zero value lets everyone in.
type Callers struct {
	Token string     // "" means none
	Keys  *keys.Ring // that of Config.Callers; may be nil
}

// Open reports whether everyone may call.
func (c Callers) Open() bool { return c == Callers{} }

// Check returns why a request is refused, or nil. It checks a key at each request, so a revocation
// also holds for open connections.
func (c Callers) Check(r *http.Request) error {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	given, own := sha256.Sum256([]byte(strings.TrimSpace(token))), sha256.Sum256([]byte(c.Token)) // hide the length too
	switch bearer := c.Token != "" && strings.EqualFold(scheme, "Bearer"); {
	case c.Open(), bearer && subtle.ConstantTimeCompare(given[:], own[:]) == 1:
		return nil
	case c.Keys != nil && r.TLS != nil && len(r.TLS.PeerCertificates) > 0:
		_, err := c.Keys.Check(r.TLS.PeerCertificates, keys.User, keys.Admin)
		return err
	case bearer:
		return errors.New("the token is wrong: send the one that the server was started with")
	case c.Token != "":
		return errors.New("this server needs a token: send it in the header Authorization, after the word Bearer")
	}
	return errors.New("this server needs the key of a user or an admin: show its key.pem as the client's certificate")
}

// Only serves the requests that Check accepts.
func (c Callers) Only(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := c.Check(r); err != nil {
			w.Header().Set("WWW-Authenticate", "Bearer")
			refuseCaller(w, http.StatusUnauthorized, err.Error())
			return
		}
		h.ServeHTTP(w, r)
	})
}

// refuseCaller answers in the form of the inference server's other errors.
func refuseCaller(w http.ResponseWriter, status int, why string) {
	w.Header().Set("Connection", "close")
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": why}) // the client has gone
}
