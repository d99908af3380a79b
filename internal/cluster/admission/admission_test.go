package admission

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/cluster/port"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/test/testkeys"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newToken(t testing.TB, a *testkeys.Authority) Token {
	token, err := NewToken(a.Issuer, OriginOffline, keys.Worker, 60, 3)
	must(t, err)
	return token
}

func TestOnlyItsAuthorityMakesAToken(t *testing.T) {
	a := testkeys.New(t)
	token, err := ParseToken(" " + newToken(t, a).TextWithSecret() + "\r\n")
	must(t, err)
	exported, err := a.Export()
	must(t, err)
	copied, err := keys.ImportIssuer(exported)
	must(t, err)
	if !token.Verify(copied) || token.Verify(testkeys.New(t).Issuer) || token.Role != keys.Worker || token.MaxUses != 3 {
		t.Errorf("%+v is not genuine for its own authority alone", token)
	}
	for name, change := range map[string]func(*Token){
		"ID": func(t *Token) { t.ID = "aaaaaaaa" }, "role": func(t *Token) { t.Role = keys.Admin },
		"expiry": func(t *Token) { t.ExpiresAt = t.ExpiresAt.Add(time.Second) }, "uses": func(t *Token) { t.MaxUses = 0 },
	} {
		forged := token
		change(&forged)
		if parsed, err := ParseToken(forged.TextWithSecret()); err != nil || parsed.Verify(a.Issuer) {
			t.Errorf("a token with another %s is genuine, or unreadable: %v", name, err)
		}
	}
	if shown := fmt.Sprintf("%v %+v", token, token); strings.Contains(shown, strings.Trim(fmt.Sprint(*token.secret), "[]")) {
		t.Errorf("formatting shows the secret: %s", shown)
	}
}

func TestTheTextKeepsTheOrigin(t *testing.T) {
	a := testkeys.New(t)
	for _, origin := range []TokenOrigin{OriginOffline, OriginRunningCluster} {
		made, err := NewToken(a.Issuer, origin, keys.User, 60, 0)
		must(t, err)
		read, err := ParseToken(made.TextWithSecret())
		must(t, err)
		if read.Origin() != origin || !read.Verify(a.Issuer) {
			t.Errorf("token %s has the origin %d, want %d", read.ID, read.Origin(), origin)
		}
	}
	if earlier := (Token{ID: "m4ehpkhy", Role: keys.User, ExpiresAt: time.Unix(2e9, 0)}); earlier.Origin() != OriginUnknown {
		t.Errorf("a random ID has the origin %d", earlier.Origin())
	}
}

func FuzzParseToken(f *testing.F) {
	good := Token{ID: "abcdefgh", Role: keys.Admin, ExpiresAt: time.Unix(2e9, 0), secret: &[secretBytes]byte{1}}.TextWithSecret()
	for _, seed := range []string{good, good[:40], good + "a", strings.ToUpper(good), good[:30] + "\n" + good[30:], "cv1-", "cv2-x", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		token, err := ParseToken(text)
		if err == nil && (token.TextWithSecret() != strings.TrimSpace(text) || CheckTokenParameters(token.Role, 1, int(token.MaxUses)) != nil) {
			t.Fatalf("%q is read as %q", text, token.TextWithSecret())
		}
		if err != nil && strings.Contains(err.Error(), good[20:40]) {
			t.Fatalf("the error repeats the token: %v", err)
		}
	})
}

var source = &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}

// FuzzDoor sends bytes as a caller without a key can. Only a small request reaches DecideJoinRequest, which
// parses it as the leader does.
func FuzzDoor(f *testing.F) {
	applicant, err := keys.Apply(f.TempDir(), keys.Pin{})
	must(f, err)
	request, err := applicant.Request()
	must(f, err)
	var good bytes.Buffer
	_, err = protodelim.MarshalTo(&good, &api.AdmitRequest{Token: newToken(f, testkeys.New(f)).TextWithSecret(), SigningRequest: request, Name: "pc"})
	must(f, err)
	for _, seed := range [][]byte{good.Bytes(), good.Bytes()[:50], {0}, {0xff, 0xff, 0xff, 0xff, 0x0f}, nil} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		d := &JoinServer{DecideJoinRequest: func(_ context.Context, r *api.AdmitRequest) *api.AdmitResponse {
			if proto.Size(r) > maxRequestBytes {
				t.Errorf("a request of %d bytes", proto.Size(r))
			}
			_, _ = ParseToken(r.Token)
			if parsed, err := keys.ParseRequest(r.SigningRequest); err == nil && len(parsed.Serial()) != 16 {
				t.Errorf("serial number %x", parsed.Serial())
			}
			return &api.AdmitResponse{Refusal: "refused"}
		}}
		if d.handleRequest(t.Context(), struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(sent), io.Discard}, source) == nil {
			t.Error("a refusal is not reported")
		}
	})
}

func TestFailedAttemptsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, refusal := 0, ""
		d := &JoinServer{DecideJoinRequest: func(context.Context, *api.AdmitRequest) *api.AdmitResponse {
			asked++
			return &api.AdmitResponse{Refusal: refusal}
		}}
		try := func(from net.Addr, times int) int {
			asked = 0
			for range times {
				_ = d.handleRequest(t.Context(), bytes.NewBuffer([]byte{0}), from)
			}
			return asked
		}
		if n := try(source, 100); n != 100 {
			t.Errorf("%d of 100 good attempts are answered", n)
		}
		refusal = "wrong"
		first, other := try(source, 100), try(&net.TCPAddr{IP: net.IPv4(192, 0, 2, 2)}, 1)
		time.Sleep(3 * attemptRefillInterval)
		if later := try(&net.TCPAddr{IP: source.IP, Port: 2}, 100); first != maxFailedAttemptBurst || other != 1 || later != 3 {
			t.Errorf("%d attempts at first, %d from another source, and %d after three seconds", first, other, later)
		}
	})
}

// TestOnlyTheOwnClusterSeesTheToken lets servers read all that an applicant sends after TLS.
func TestOnlyTheOwnClusterSeesTheToken(t *testing.T) {
	a, other := testkeys.New(t), testkeys.New(t)
	token, own := newToken(t, a), a.Key(keys.Coordinator, "a")
	ownChain, err := own.ApplicantsConfig().GetCertificate(nil)
	must(t, err)
	borrowed, err := other.Key(keys.Coordinator, "a").ApplicantsConfig().GetCertificate(nil)
	must(t, err)
	borrowed.Certificate[1] = ownChain.Certificate[1] // the authority's certificate is public
	for name, c := range map[string]struct {
		server *tls.Config
		want   string // "" if the token must arrive
	}{
		"its own cluster":      {port.JoinWithToken.SetALPN(own.ApplicantsConfig()), ""},
		"another cluster":      {port.JoinWithToken.SetALPN(other.Key(keys.Coordinator, "b").ApplicantsConfig()), "another cluster"},
		"a borrowed authority": {&tls.Config{Certificates: []tls.Certificate{*borrowed}}, "not a coordinator"},
		"one of its workers":   {a.Key(keys.Worker, "w").ApplicantsConfig(), "not a coordinator"},
		"an earlier release":   {port.GRPC.SetALPN(own.Config(keys.Roles()...)), "upgrade"},
	} {
		t.Run(name, func(t *testing.T) {
			l, heard := testenv.ListenReserved(t), make(chan string, 1)
			go func() {
				request := &api.AdmitRequest{}
				if conn, err := l.Accept(); err == nil {
					_ = protodelim.UnmarshalFrom(bufio.NewReader(tls.Server(conn, c.server)), request)
					_ = conn.Close()
				}
				heard <- request.Token
			}()
			applicant, err := keys.Apply(t.TempDir(), token.CAPin)
			must(t, err)
			_, _, err = RedeemToken(t.Context(), l.Addr().String(), applicant, &api.AdmitRequest{Token: token.TextWithSecret()})
			_, refused := errors.AsType[NonRetryableError](err)
			if got := <-heard; (got != "") != (c.want == "") || refused != (c.want != "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("the server has read %d bytes of the token, and the applicant says: %v", len(got), err)
			}
		})
	}
}
