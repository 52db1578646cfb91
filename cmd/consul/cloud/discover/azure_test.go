package discover

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/crypto/pkcs12"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
)

const (
	azureList   = "/subscriptions/s/providers/Microsoft.Network/networkInterfaces"
	azureQuery  = "provider=azure subscription_id=s tag_name=role tag_value=consul"
	azureTagged = "10.0.0.1 fd00::1 10.0.0.4 fd00::4"
	entraRoute  = "POST /t/oauth2/v2.0/token"
	imdsRoute   = "GET /metadata/identity/oauth2/token"
)

// azureInterfaces serves three pages. The second is empty.
func azureInterfaces(w http.ResponseWriter, r *http.Request) {
	nic := func(n int, tags string) string {
		return fmt.Sprintf(`{"tags":%s,"properties":{"ipConfigurations":[{"properties":{"privateIPAddress":"10.0.0.%d"}},{},
			{"properties":{"privateIPAddress":"fd00::%[2]d"}}]}}`, tags, n)
	}
	next := "https://" + r.Host + r.URL.Path + "?api-version=2018-10-01&$skiptoken="
	switch page := r.FormValue("$skiptoken"); {
	case r.FormValue("api-version") != "2018-10-01":
		respond(w, http.StatusBadRequest, `{"error":{"code":"InvalidApiVersionParameter","message":"invalid version"}}`)
	case page == "":
		respond(w, http.StatusOK, `{"value":[%s,%s,%s],"nextLink":"%s2"}`, nic(1, `{"role":"consul"}`), nic(2, `{"role":"web"}`), nic(3, "null"), next)
	case page == "2":
		respond(w, http.StatusOK, `{"value":[],"nextLink":"%s3"}`, next)
	default:
		respond(w, http.StatusOK, `{"value":[%s,{"tags":{"role":"consul"}}],"nextLink":null}`, nic(4, `{"role":"consul"}`))
	}
}

// onAzure adds a managed identity.
func (c *mockCloud) onAzure() {
	c.metadata.Handle(imdsRoute, c.issue(func(r *http.Request) bool { return r.Header.Get("Metadata") == "true" }))
}

func TestAzure(t *testing.T) {
	c := newCloud(t)
	c.protect(azureList, azureInterfaces)
	c.protect("/subscriptions/s/resourceGroups/g/providers/Microsoft.Compute/virtualMachineScaleSets/v/networkInterfaces", azureInterfaces)
	expect(t, azureQuery, "", "404 Not Found; assign an identity")
	c.onAzure()
	expect(t, azureQuery, azureTagged, "")
	expect(t, azureQuery+"-other", "", "tag the interfaces rather than the virtual machines")
	const scaleSet = "provider=azure resource_group=g vm_scale_set=v"
	expect(t, scaleSet, "", "set subscription_id")
	t.Setenv("ARM_SUBSCRIPTION_ID", "s")
	expect(t, scaleSet, "10.0.0.1 fd00::1 10.0.0.2 fd00::2 10.0.0.3 fd00::3 10.0.0.4 fd00::4", "")
}

func TestAzureCredentials(t *testing.T) {
	const (
		app      = "AZURE_TENANT_ID=t AZURE_CLIENT_ID=c "
		scope    = "&scope=https%3A%2F%2Fmanagement.azure.com%2F.default+openid+offline_access+profile"
		resource = "&resource=https%3A%2F%2Fmanagement.azure.com"
		bySecret = "client_id=c&client_secret=hush%2B%3D&grant_type=client_credentials" + scope
		system   = "api-version=2018-02-01" + resource
		assigned = "api-version=2018-02-01&client_id=c" + resource
	)
	federated := "AZURE_FEDERATED_TOKEN_FILE=" + writeFile(t, t.TempDir()+"/token", "hush\n")
	for name, tt := range map[string]struct{ args, env, accepted, err string }{
		"arguments":      {args: `tenant_id=t client_id=c secret_access_key="hush+="`, env: "ARM_CLIENT_SECRET=x ARM_CLIENT_ID=x", accepted: bySecret},
		"arm_variables":  {env: "ARM_TENANT_ID=t ARM_CLIENT_ID=c ARM_CLIENT_SECRET=hush+= AZURE_CLIENT_SECRET=x", accepted: bySecret},
		"sdk_variables":  {env: app + "AZURE_CLIENT_SECRET=hush+= " + federated, accepted: bySecret},
		"empty_argument": {args: `secret_access_key=""`, env: "ARM_CLIENT_SECRET=x", accepted: system},
		"only_ids":       {args: "tenant_id=t client_id=c", accepted: system},
		"user_assigned":  {env: app, accepted: assigned},
		"selected":       {env: app + "AZURE_CLIENT_SECRET=x AZURE_TOKEN_CREDENTIALS=ManagedIdentityCredential " + federated, accepted: assigned},
		"app_service":    {env: "IDENTITY_ENDPOINT=MOCK/msi IDENTITY_HEADER=hush", accepted: "api-version=2019-08-01" + resource},
		"password": {
			env: app + "AZURE_USERNAME=u AZURE_PASSWORD=hush", accepted: "client_id=c&grant_type=password&password=hush" + scope + "&username=u",
		},
		"workload": {
			env: app + federated,
			accepted: "client_assertion=hush&client_assertion_type=urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer" +
				"&client_id=c&grant_type=client_credentials" + scope,
		},

		"expired_secret":    {args: "tenant_id=t client_id=c secret_access_key=hush+old", accepted: system, err: "401 Unauthorized: bad credential"},
		"expired_assertion": {env: app + federated, accepted: assigned, err: "cannot log in with AZURE_FEDERATED_TOKEN_FILE"},
		"wrong_password":    {env: app + "AZURE_USERNAME=u AZURE_PASSWORD=hush", err: "bad credential"},
		"wrong_header":      {env: "IDENTITY_ENDPOINT=MOCK/msi IDENTITY_HEADER=hush-old", err: "bad credential"},
		"no_tenant":         {args: "client_id=c secret_access_key=hush", accepted: system, err: "also set tenant_id and client_id"},
		"no_sdk_tenant":     {env: "AZURE_CLIENT_SECRET=hush", accepted: system, err: "also set AZURE_TENANT_ID and AZURE_CLIENT_ID"},
		"no_certificate":    {env: app + "AZURE_CLIENT_CERTIFICATE_PATH=missing", accepted: assigned, err: "the client certificate missing"},
		"no_token_file":     {env: app + federated + "-missing", accepted: assigned, err: "token-missing"},
		"plain_authority":   {env: app + "AZURE_CLIENT_SECRET=hush AZURE_AUTHORITY_HOST=MOCK", err: "without https"},
		"developer_tools":   {env: "AZURE_TOKEN_CREDENTIALS=dev", accepted: system, err: "not supported"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCloud(t)
			c.protect(azureList, azureInterfaces)
			c.api.Handle(entraRoute, c.issue(func(r *http.Request) bool {
				r.PostForm.Del("client_info")
				return r.PostForm.Encode() == tt.accepted
			}))
			c.metadata.Handle(imdsRoute, c.issue(func(r *http.Request) bool { return r.URL.RawQuery == tt.accepted }))
			c.metadata.Handle("GET /msi", c.issue(func(r *http.Request) bool {
				return r.URL.RawQuery == tt.accepted && r.Header.Get("X-IDENTITY-HEADER") == "hush"
			}))
			for variable := range strings.FieldsSeq(strings.ReplaceAll(tt.env, "MOCK", services.metadata)) {
				key, value, _ := strings.Cut(variable, "=")
				t.Setenv(key, value)
			}
			want := azureTagged
			if tt.err != "" {
				want = ""
			}
			expect(t, azureQuery+" "+tt.args, want, tt.err)
		})
	}
}

func TestAzureCertificate(t *testing.T) {
	// A self-signed certificate, from: openssl pkcs12 -export -keypbe PBE-SHA1-3DES -certpbe PBE-SHA1-3DES -macalg sha1 -passout pass:hush
	const file = "testdata/client.pfx"
	archive, _ := os.ReadFile(file)
	key, certificate, err := pkcs12.Decode(archive, "hush")
	if err != nil {
		t.Fatal(err)
	}
	thumbprint, roots := sha256.Sum256(certificate.Raw), x509.NewCertPool()
	roots.AddCert(certificate)
	c := newCloud(t)
	c.protect(azureList, azureInterfaces)
	c.api.Handle(entraRoute, c.issue(func(r *http.Request) bool {
		var claims jwt.Claims
		assertion, err := jwt.ParseSigned(r.FormValue("client_assertion"), []jose.SignatureAlgorithm{jose.PS256})
		if err != nil || assertion.Claims(certificate.PublicKey, &claims) != nil || claims.ID == "" || claims.Expiry == nil {
			return false
		}
		_, err = assertion.Headers[0].Certificates(x509.VerifyOptions{Roots: roots, CurrentTime: certificate.NotBefore})
		return (err == nil) == (os.Getenv("AZURE_CLIENT_SEND_CERTIFICATE_CHAIN") != "") &&
			assertion.Headers[0].ExtraHeaders["x5t#S256"] == base64.StdEncoding.EncodeToString(thumbprint[:]) &&
			claims.Validate(jwt.Expected{Issuer: "c", Subject: "c", AnyAudience: jwt.Audience{c.url + r.URL.Path}}) == nil
	}))
	t.Setenv("AZURE_TENANT_ID", "t")
	t.Setenv("AZURE_CLIENT_ID", "c")
	t.Setenv("AZURE_CERTIFICATE_PATH", file)
	expect(t, azureQuery, "", "password incorrect")
	t.Setenv("AZURE_CERTIFICATE_PASSWORD", "hush")
	expect(t, azureQuery, azureTagged, "")

	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw}))
	path := writeFile(t, t.TempDir()+"/client.pem", text)
	t.Setenv("AZURE_CLIENT_CERTIFICATE_PATH", path)
	expect(t, azureQuery, "", "its unencrypted key")
	der, _ := x509.MarshalPKCS8PrivateKey(key)
	private, ca := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), string(catest.New(t, "issuer").PEM)
	t.Setenv("AZURE_CLIENT_SEND_CERTIFICATE_CHAIN", "true")
	for _, content := range []string{text + private, "\ufeff" + private + ca + "Bag Attributes\n" + text} {
		writeFile(t, path, content)
		expect(t, azureQuery, azureTagged, "")
	}
	writeFile(t, path, ca+private)
	expect(t, azureQuery, "", "doesn't match any certificate")
}

func TestAzureInvalidTokenResponse(t *testing.T) {
	c := newCloud(t)
	truncated := func(w http.ResponseWriter, _ *http.Request) { respond(w, http.StatusOK, `{"access_token":"hush`) }
	c.api.HandleFunc(entraRoute, truncated)
	c.metadata.HandleFunc(imdsRoute, truncated)
	expect(t, azureQuery, "", "cannot log in with the managed identity")
	expect(t, azureQuery+" tenant_id=t client_id=c secret_access_key=hush", "", "json decode error")
}
