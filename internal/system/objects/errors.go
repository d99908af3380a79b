package objects

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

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
}

func (e *Error) Error() string { return e.text }

// Is also gives the error the kind that chooses a command's exit code.
func (e *Error) Is(target error) bool {
	if e.Kind == ErrUnreachable {
		return target == e.Kind || target == failure.ErrUnreachable
	}
	return target == e.Kind || target == failure.ErrUsage
}

func fail(kind error, at Address, format string, args ...any) error {
	return &Error{kind, printable.Text(at.String() + ": " + fmt.Sprintf(format, args...))}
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

// explain turns an error of the SDK into an Error.
func (c *Client) explain(err error, verb string, at Address, signed bool) error {
	if own, is := errors.AsType[*Error](err); is {
		return own
	}
	const remedy = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
	a := answerOf(err)
	switch a.code {
	case "NoSuchBucket":
		return fail(ErrNoBucket, Address{Bucket: at.Bucket}, "%s has no bucket %q: check its name and AWS_ENDPOINT_URL, or create it", c.server, at.Bucket)
	case "NoSuchKey":
		return fail(ErrNoObject, at, "there is no such object: check the address, or restore the object")
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken":
		return fail(ErrCredentials, at, "%s rejects the credentials (%s): check %s", c.server, a.code, remedy)
	case "ExpiredToken", "TokenRefreshRequired":
		return fail(ErrCredentials, at, "the credentials have expired: renew AWS_SESSION_TOKEN and its keys, or use a profile, which renews them")
	case "RequestTimeTooSkewed":
		return fail(ErrRefused, at, "this machine's clock differs too much from that of %s: set the clock", c.server)
	case "AuthorizationHeaderMalformed", "PermanentRedirect", "IllegalLocationConstraintException":
		return fail(ErrRefused, at, "the bucket is not in this region (%s): set AWS_REGION to the bucket's region", a.code)
	case "InvalidObjectState":
		return fail(ErrRefused, at, "the object is archived: restore it from its storage class first")
	case "RequestTimeout", "BadDigest", "IncompleteBody":
		a.status = http.StatusRequestTimeout
	}
	denied := a.status == http.StatusForbidden || a.status == http.StatusUnauthorized
	switch {
	case denied && !signed:
		return fail(ErrCredentials, at, "%s wants credentials, and none were found: set %s; a profile's login may have expired", c.server, remedy)
	case denied:
		return fail(ErrCredentials, at, "the credentials may not %s this (%s): check the bucket's policy, and %s", verb, a.code, remedy)
	case a.status == http.StatusPreconditionFailed, a.status == http.StatusRequestedRangeNotSatisfiable:
		return changed(at)
	case download.Transient(a.status):
		c.reached.Store(true)
		return fail(ErrUnreachable, at, "%s is not available (%s)", c.server, a.code)
	case a.status >= http.StatusMultipleChoices:
		return fail(ErrRefused, at, "%s refuses to %s this (%s): check the address, and that AWS_ENDPOINT_URL names the server's S3 port", c.server, verb, a.code)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fail(ErrRefused, at, "the certificate of %s is not trusted (%v): name its authority's file in AWS_CA_BUNDLE", c.server, cause(err))
	case errors.Is(err, http.ErrSchemeMismatch):
		return fail(ErrRefused, at, "%s does not use TLS: begin AWS_ENDPOINT_URL with http://", c.server)
	}
	return fail(ErrUnreachable, Address{Bucket: at.Bucket}, "%s does not answer (%v)", c.server, cause(err))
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
