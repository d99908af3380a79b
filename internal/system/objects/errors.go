package objects

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"convoy/internal/system/download"
	"convoy/internal/system/failure"
	"convoy/internal/text/printable"
)

// The kinds of errors, for errors.Is. Every error of a request has one, unless its context ended.
// Only ErrUnreachable may pass by waiting.
var (
	ErrUnreachable = errors.New("the object store does not answer")
	ErrNoBucket    = errors.New("no such bucket")
	ErrNoObject    = errors.New("no such object")
	ErrCredentials = errors.New("the credentials are absent, wrong or insufficient")
	ErrChanged     = errors.New("the object has changed")
	ErrRefused     = errors.New("the object store refuses the request")
)

// Error is the error of a request.
type Error struct {
	Kind error // one of the variables above
	text string
	// remedy is for an outage that a proxy causes. The error gets it when the patience ends.
	remedy string
	// lapsed says that the credentials are of no use, but that their source may give new ones.
	lapsed bool
}

func (e *Error) Error() string { return e.text }

// Is also gives the error the kind that chooses a command's exit code.
func (e *Error) Is(target error) bool {
	if e.Kind == ErrUnreachable {
		return target == e.Kind || target == failure.ErrUnreachable
	}
	return target == e.Kind || target == failure.ErrUsage
}

func fail(kind error, at Address, format string, args ...any) *Error {
	return &Error{Kind: kind, text: printable.Text(at.String() + ": " + fmt.Sprintf(format, args...))}
}

func changed(at Address) error {
	return fail(ErrChanged, at, "the object changed while it was in use: restore it, or start again when nothing writes there")
}

// answer is what the server said to a request that failed.
type answer struct {
	status int    // 0 if it said nothing
	code   string // such as NoSuchKey, or else the status
	region string // of the bucket
}

func answerOf(err error) (a answer) {
	if r, is := errors.AsType[*smithyhttp.ResponseError](err); is && r.Response != nil && r.Response.Response != nil {
		a.status, a.region = r.Response.StatusCode, r.Response.Header.Get("X-Amz-Bucket-Region")
	}
	if api, is := errors.AsType[smithy.APIError](err); is {
		a.code = fmt.Sprintf("%.50s", api.ErrorCode())
	}
	a.code = cmp.Or(a.code, "status "+strconv.Itoa(a.status))
	return a
}

// mayBeOfCredentials reports whether other credentials might have had another answer.
func (a answer) mayBeOfCredentials() bool { return a.status == http.StatusBadRequest || a.denies() }

func (a answer) denies() bool {
	return a.status == http.StatusForbidden || a.status == http.StatusUnauthorized
}

// saysExpired recognises Amazon's ExpiredToken and TokenRefreshRequired, and the likes of Alibaba's
// SecurityTokenExpired.
func (a answer) saysExpired() bool {
	return strings.Contains(a.code, "Expired") || a.code == "TokenRefreshRequired"
}

// rejects reports whether the server does not know the credentials. Some servers forget expired ones.
func (a answer) rejects() bool {
	unknown := a.code == "InvalidAccessKeyId" || a.code == "SignatureDoesNotMatch" || strings.Contains(a.code, "Token")
	return unknown && a.mayBeOfCredentials()
}

// explain turns an error of the SDK into an Error.
func (c *Client) explain(err error, verb string, at Address, keys *lease, expired bool) error {
	if own, is := errors.AsType[*Error](err); is {
		return own
	}
	a := answerOf(err)
	if a.status == http.StatusProxyAuthRequired { // to a request without TLS, which needs no tunnel
		err = download.ProxyRefusal(a.status)
	}
	if download.RefusedByProxy(err) {
		return fail(ErrRefused, at, "%s cannot be reached (%v): %s", c.server, cause(err), download.Remedy(err, c.scheme))
	}
	switch a.code {
	case "NoSuchBucket":
		return fail(ErrNoBucket, Address{Bucket: at.Bucket}, "%s has no bucket %q: check its name and AWS_ENDPOINT_URL, or create it", c.server, at.Bucket)
	case "NoSuchKey":
		return fail(ErrNoObject, at, "there is no such object: check the address, or restore the object")
	case "SecondLevelDomainForbidden", "PathStyleDomainForbidden":
		return fail(ErrRefused, at, "%s wants the bucket in the host's name (%s): name the server, not its IP address, and set addressing_style = virtual below s3 in the profile", c.server, a.code)
	case "RequestTimeTooSkewed":
		return fail(ErrRefused, at, "this machine's clock differs too much from that of %s: set the clock", c.server)
	case "AuthorizationHeaderMalformed", "PermanentRedirect", "IllegalLocationConstraintException":
		return fail(ErrRefused, at, "the bucket is not in this region (%s): set AWS_REGION to the bucket's region", a.code)
	case "InvalidObjectState":
		return fail(ErrRefused, at, "the object is archived: restore it from its storage class first")
	case "RequestTimeout", "BadDigest", "IncompleteBody":
		a.status = http.StatusRequestTimeout
	}
	switch {
	case a.status != http.StatusRequestTimeout && (expired || a.rejects() || a.denies()):
		return c.explainCredentials(a, verb, at, keys, expired)
	case a.status == http.StatusPreconditionFailed, a.status == http.StatusRequestedRangeNotSatisfiable:
		return changed(at)
	case download.Transient(a.status):
		c.reached.Store(true)
		return fail(ErrUnreachable, at, "%s is not available (%s)", c.server, a.code)
	case a.status >= http.StatusMultipleChoices:
		return fail(ErrRefused, at, "%s refuses to %s this (%s): check the address, and that AWS_ENDPOINT_URL names the server's S3 port", c.server, verb, a.code)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fail(ErrRefused, at, "the certificate of %s is not trusted (%v): %s", c.server, cause(err), download.CertificateRemedy(err, certificatesVariable()))
	case errors.Is(err, http.ErrSchemeMismatch):
		return fail(ErrRefused, at, "%s does not use TLS: begin AWS_ENDPOINT_URL with http://", c.server)
	}
	silence := fail(ErrUnreachable, Address{Bucket: at.Bucket}, "%s does not answer (%v)", c.server, cause(err))
	silence.remedy = download.Remedy(err, c.scheme)
	return silence
}

// explainCredentials gives the remedy that fits the source of refused credentials.
func (c *Client) explainCredentials(a answer, verb string, at Address, keys *lease, expired bool) (e *Error) {
	from, failed, forgotten := keys.source, c.keys.lastFailure(), c.keys.forgotten(a)
	switch anonymous := !keys.keys.HasKeys(); {
	case from == unsigned:
		return fail(ErrCredentials, at, "%s wants credentials, and %s turns them off: unset it", c.server, noSign)
	case anonymous && from.lastResort:
		return fail(ErrCredentials, at, "%s wants credentials, and none were found: set %s", c.server, anyCredentials)
	case anonymous:
		e = fail(ErrCredentials, at, "%s wants credentials, and %s", c.server, from.fails(failed))
	case (expired || forgotten) && failed != nil:
		e = fail(ErrCredentials, at, "the credentials have expired (%s), and %s", a.code, from.fails(failed))
	case expired:
		e = fail(ErrCredentials, at, "the credentials from %s have expired (%s): %s", from.name, a.code, from.renew)
	case forgotten:
		e = fail(ErrCredentials, at, "%s rejects the credentials from %s (%s), which may have expired: %s", c.server, from.name, a.code, from.renew)
	case a.code == "SignatureDoesNotMatch":
		return fail(ErrCredentials, at, "%s rejects the credentials from %s (%s): check %s, and that no proxy changes the host's name or the path", c.server, from.name, a.code, from.check)
	case a.rejects():
		return fail(ErrCredentials, at, "%s rejects the credentials from %s (%s): check %s; to use a public bucket without them, set %s=yes", c.server, from.name, a.code, from.check, noSign)
	case failed != nil: // some servers say no more than this of expired credentials
		e = fail(ErrCredentials, at, "the credentials may not %s this (%s), and %s", verb, a.code, from.fails(failed))
	case keys.keys.SessionToken != "":
		return fail(ErrCredentials, at, "the credentials from %s may not %s this (%s): check the bucket's policy, and that they have not expired", from.name, verb, a.code)
	default:
		return fail(ErrCredentials, at, "the credentials from %s may not %s this (%s): check the bucket's policy, and %s", from.name, verb, a.code, from.check)
	}
	e.lapsed = !from.fixed
	return e
}

// cause returns an error of the network without the SDK's layers and the request's URL.
func cause(err error) error {
	if u, is := errors.AsType[*url.Error](err); is {
		return u.Err
	}
	if d, is := errors.AsType[*smithy.DeserializationError](err); is {
		return d.Err
	}
	return err
}
