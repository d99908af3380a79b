package auth

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"net/http"
	"strings"

	"convoy/internal/web"
	"convoy/keys"
)

// Secrets are the paths of a page that one person serves and shares.
type Secrets struct{ Full, WatchOnly string }

// NewSecrets returns random ones.
func NewSecrets() Secrets { return Secrets{rand.Text(), rand.Text()} }

// ForSecrets authenticates visitors by a secret. All of them act as the same user.
func ForSecrets(s Secrets, person keys.Identity, page http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		knows := func(secret string) bool { return subtle.ConstantTimeCompare([]byte(secretOf(r)), []byte(secret)) == 1 }
		if !knows(s.Full) && !knows(s.WatchOnly) {
			refuse(w, "This page needs the whole link that its command printed. Each start prints a new one.")
			return
		}
		enter(w, r, web.Visitor{Name: person.Name, Role: person.Role, WatchOnly: !knows(s.Full)}, page)
	})
}

const howToGetALink = `Ask for a link, or print one as the account that runs the cluster, or after a login:

    coordinator job web --link

Otherwise add --addr COORDINATOR and --tls with the key of a user or an admin.`

// ForPasses authenticates each visitor as the user who signed the pass. A request ends when the
// pass expires or its key is revoked. ring is the coordinator's.
func ForPasses(ring *keys.Ring, page http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if secretOf(r) == "" {
			refuse(w, "This cluster has keys, so its page needs a link with a pass.\n\n"+howToGetALink)
			return
		}
		pass, err := ring.CheckPass(secretOf(r))
		if err != nil {
			if r.URL.Path == "/"+secretOf(r)+alivePath {
				allowProbe(w)
			}
			if errors.Is(err, keys.ErrRevoked) { // its remedy is for the key's holder, who need not be the visitor
				err = errors.New("the key that has signed the link was revoked")
			}
			refuse(w, "Refused: "+err.Error()+".\n\n"+howToGetALink)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer ring.WatchPass(pass, cancel)()
		enter(w, r.WithContext(ctx), web.Visitor{Name: pass.Name, Role: pass.Role, WatchOnly: pass.WatchOnly}, page)
	})
}

// Person is client.Options.OnBehalf for a page behind ForPasses. Outside of a request it is empty.
func Person(ctx context.Context) keys.Identity {
	v := web.VisitorOf(ctx)
	return keys.Identity{Role: v.Role, Name: v.Name}
}

func secretOf(r *http.Request) string {
	secret, _, _ := strings.Cut(strings.TrimPrefix(r.URL.EscapedPath(), "/"), "/")
	return secret
}

// prefixKey is the context's key for the accepted secret and its slash.
type prefixKey struct{}

// enter serves the request of a visitor whose secret is accepted.
func enter(w http.ResponseWriter, r *http.Request, v web.Visitor, page http.Handler) {
	switch secret := secretOf(r); {
	case v.WatchOnly && r.Method != http.MethodGet && r.Method != http.MethodHead:
		refuse(w, "This link is only for watching. To submit or change jobs, ask for a full link.")
	case r.URL.Path == "/"+secret: // the page's relative links need the slash
		w.Header().Set("Location", strings.TrimSuffix(secret+"/?"+r.URL.RawQuery, "?"))
		w.WriteHeader(http.StatusSeeOther)
	default:
		ctx := context.WithValue(web.WithVisitor(r.Context(), v), prefixKey{}, secret+"/")
		http.StripPrefix("/"+secret, page).ServeHTTP(w, r.WithContext(ctx))
	}
}
