package objects

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// leanSigner signs only the headers that S3 requires: Host, Content-MD5 and X-Amz-*. The SDK signs
// nearly all, but front ends change some before the signature is checked. Google's extends
// Accept-Encoding, and caches drop Range and If-Match.
type leanSigner struct{}

func (leanSigner) SignHTTP(ctx context.Context, keys aws.Credentials, r *http.Request, payloadHash, service, region string, at time.Time, options ...func(*v4.SignerOptions)) error {
	others, length := http.Header{}, r.ContentLength
	for name, values := range r.Header {
		if lower := strings.ToLower(name); lower != "content-md5" && !strings.HasPrefix(lower, "x-amz-") {
			others[name] = values
			delete(r.Header, name)
		}
	}
	r.ContentLength = 0
	// A signer remembers its key by the access key alone, so a lasting one would miss a corrected secret.
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	err := signer.SignHTTP(ctx, keys, r, payloadHash, service, region, at, options...)
	r.ContentLength = length
	for name, values := range others {
		if r.Header[name] == nil {
			r.Header[name] = values
		}
	}
	return err
}

// editRequests returns an option of the SDK that changes each request just before it is signed.
func editRequests(name string, edit func(*http.Request)) func(*s3.Options) {
	step := middleware.FinalizeMiddlewareFunc(name, func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		if r, is := in.Request.(*smithyhttp.Request); is {
			edit(r.Request)
		}
		return next.HandleFinalize(ctx, in)
	})
	return func(o *s3.Options) {
		o.APIOptions = append(o.APIOptions, func(stack *middleware.Stack) error { return stack.Finalize.Insert(step, "Signing", middleware.Before) })
	}
}

// withoutExtras leaves out what the SDK sends and the AWS CLI does not. Some servers refuse the
// parameter x-id, and a Content-Type would have to be signed.
var withoutExtras = editRequests("WithoutExtras", func(r *http.Request) {
	r.Header.Del("Content-Type")
	if query := r.URL.Query(); query.Has("x-id") {
		query.Del("x-id")
		r.URL.RawQuery = query.Encode()
	}
})

// acceptGzip asks for the stored bytes of an object with Content-Encoding: gzip, which Google would
// otherwise decompress. It is not the default, because it invites proxies to compress.
var acceptGzip = editRequests("AcceptGzip", func(r *http.Request) { r.Header.Set("Accept-Encoding", "gzip") })
