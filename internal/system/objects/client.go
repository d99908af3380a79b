package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"

	"convoy/internal/system/failure"
	"convoy/internal/system/sleep"
)

const (
	defaultRegion = "us-east-1" // other servers accept it, and Amazon answers with the right one
	connections   = 128         // that stay open
	firstPatience = 3 * time.Second
	firstPause    = 50 * time.Millisecond
	longestPause  = 2 * time.Second
)

// Config has the settings of a Client that the environment does not give.
type Config struct {
	// Patience is how long a request is repeated; default 2 minutes. Until the server has answered
	// once, it is at most 3 s, so that a wrong endpoint is reported soon.
	Patience time.Duration
	// Stall is the time without data after which a connection counts as lost; default 30 s.
	Stall time.Duration
	// Trouble is told once for each outage that requests are being repeated. It may be nil.
	Trouble func(why error)
}

type troubleKey struct{}

// WithTrouble carries a command's Config.Trouble through the public API of package data.
func WithTrouble(ctx context.Context, trouble func(why error)) context.Context {
	return context.WithValue(ctx, troubleKey{}, trouble)
}

// TroubleOf returns the function of WithTrouble, or nil.
func TroubleOf(ctx context.Context) func(why error) {
	trouble, _ := ctx.Value(troubleKey{}).(func(error))
	return trouble
}

// Client talks to the store that the environment names. It is safe for concurrent use.
type Client struct {
	config  Config
	s3      *s3.Client
	server  string   // for messages
	regions sync.Map // of the buckets that are not in the configured region

	anonymous, reached, troubled atomic.Bool
}

// New reads the environment and the profile. It makes no request. If there are no credentials,
// requests are not signed, which public buckets allow.
func New(ctx context.Context, c Config) (*Client, error) {
	c.Patience, c.Stall = cmp.Or(c.Patience, 2*time.Minute), cmp.Or(c.Stall, 30*time.Second)
	transport := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.MaxIdleConns, t.MaxIdleConnsPerHost = connections, connections
	})
	loaded, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(transport), config.WithLogger(logging.Nop{}), config.WithDefaultRegion(defaultRegion))
	if missing, is := errors.AsType[config.SharedConfigProfileNotExistError](err); is {
		return nil, failure.Usagef("there is no AWS profile %q: check AWS_PROFILE and ~/.aws/config", missing.Profile)
	}
	if err != nil {
		return nil, failure.Usagef("read the settings for S3: %v: check the AWS_* variables and ~/.aws/config", err)
	}
	client := &Client{config: c, server: "Amazon S3"}
	client.s3 = s3.NewFromConfig(loaded, func(o *s3.Options) {
		o.UsePathStyle = o.BaseEndpoint != nil
		o.Retryer = aws.NopRetryer{} // do repeats requests, also those that break within the body
		// The default checksums break other servers than Amazon's.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
	})
	if endpoint := client.s3.Options().BaseEndpoint; endpoint != nil {
		u, err := url.Parse(*endpoint)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
			return nil, failure.Usagef("the S3 endpoint is not of the form https://host[:port]: correct AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or the profile's endpoint_url")
		}
		client.server = "the S3 server " + u.Host
	}
	return client, nil
}

// attempt is what one request needs.
type attempt struct {
	ctx     context.Context
	options func(*s3.Options)
	alive   func() // call it when data moves
}

// do makes a request until it succeeds, fails for good, or the patience ends. verb says what the
// request does to at.
func (c *Client) do(ctx context.Context, verb string, at Address, request func(attempt) error) error {
	var since time.Time
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		err := c.try(ctx, verb, at, request)
		if err != nil && ctx.Err() != nil {
			return ctx.Err()
		}
		if !errors.Is(err, ErrUnreachable) {
			c.reached.Store(true)
			c.troubled.Store(false)
			return err
		}
		since = cmp.Or(since, time.Now())
		patience := c.config.Patience
		if !c.reached.Load() {
			patience = min(patience, firstPatience)
		}
		if time.Since(since) >= patience {
			return fmt.Errorf("%w: check the network, and that AWS_ENDPOINT_URL names the right server", err)
		}
		if c.config.Trouble != nil && c.reached.Load() && pause >= time.Second/2 && !c.troubled.Swap(true) {
			c.config.Trouble(fmt.Errorf("%w; trying again for %v", err, patience))
		}
		if !sleep.For(ctx, pause) {
			return ctx.Err()
		}
	}
}

// try makes a request, and again if the server names another region. It returns an explained error.
func (c *Client) try(ctx context.Context, verb string, at Address, request func(attempt) error) error {
	signed := c.hasCredentials(ctx)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(c.config.Stall, func() { cancel(fmt.Errorf("no data for %v", c.config.Stall)) })
	defer stalled.Stop()

	region := c.s3.Options().Region
	if known, has := c.regions.Load(at.Bucket); has {
		region = known.(string)
	}
	a := attempt{ctx: ctx, alive: func() { stalled.Reset(c.config.Stall) }, options: func(o *s3.Options) {
		o.Region = region
		if !signed {
			o.Credentials = nil
		}
	}}
	err := request(a)
	if right := answerOf(err).region; right != "" && right != region {
		region = right
		c.regions.Store(at.Bucket, region)
		err = request(a)
	}
	if err == nil {
		return nil
	}
	err = c.explain(cmp.Or(context.Cause(ctx), err), verb, at, signed)
	if errors.Is(err, ErrCredentials) {
		c.anonymous.Store(false) // their source may work the next time
	}
	return err
}

// hasCredentials remembers that there are none, because the search takes seconds.
func (c *Client) hasCredentials(ctx context.Context) bool {
	provider := c.s3.Options().Credentials
	if provider == nil || c.anonymous.Load() {
		return false
	}
	_, err := provider.Retrieve(ctx) // its text may quote the output of a credential_process
	if err != nil && ctx.Err() == nil {
		c.anonymous.Store(true)
	}
	return err == nil
}

// watched is a reader that reports each read.
type watched struct {
	io.Reader
	alive func()
}

func (w watched) Read(p []byte) (int, error) {
	w.alive()
	return w.Reader.Read(p)
}
