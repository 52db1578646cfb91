package discover

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/cloud/fetch"
)

// serviceAccount is the folder in which a pod finds its token and the authority of the API server.
var serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount"

// cluster is the API server of a Kubernetes cluster, and how this program proves who it is.
type cluster struct {
	server             string // the URL
	client             *http.Client
	token              string
	username, password string
}

// kubeconfig is the part of a kubeconfig file that is needed.
type kubeconfig struct {
	CurrentContext string `yaml:"current-context"`
	Contexts       []struct {
		Name    string
		Context struct{ Cluster, User string }
	}
	Clusters []struct {
		Name    string
		Cluster kubeCluster
	}
	Users []struct {
		Name string
		User kubeUser
	}
}

type kubeCluster struct {
	Server        string
	AuthorityFile string `yaml:"certificate-authority"`
	AuthorityData string `yaml:"certificate-authority-data"`
	Insecure      bool   `yaml:"insecure-skip-tls-verify"`
	ServerName    string `yaml:"tls-server-name"`
	Proxy         string `yaml:"proxy-url"`
}

type kubeUser struct {
	Token              string
	TokenFile          string `yaml:"tokenFile"`
	Username, Password string
	CertificateFile    string `yaml:"client-certificate"`
	CertificateData    string `yaml:"client-certificate-data"`
	KeyFile            string `yaml:"client-key"`
	KeyData            string `yaml:"client-key-data"`
	Exec               *kubeExec
}

// kubeExec is a program that prints credentials, as those of cloud providers do.
type kubeExec struct {
	APIVersion string `yaml:"apiVersion"`
	Command    string
	Args       []string
	Env        []struct{ Name, Value string }
}

// openCluster returns the cluster of a kubeconfig file. Without a path it takes the file of KUBECONFIG or of the home
// directory, else the cluster in which this program runs.
func openCluster(ctx context.Context, path string) (*cluster, error) {
	if path == "" {
		if path = defaultKubeconfig(); path == "" {
			return ownCluster()
		}
	}
	text, err := textfile.ReadCredential(path)
	if err != nil {
		return nil, fmt.Errorf("the kubeconfig cannot be read: %w", err)
	}
	var file kubeconfig
	if err := yaml.Unmarshal(text, &file); err != nil {
		return nil, fmt.Errorf("%s is not a valid kubeconfig: %w", path, err)
	}
	c, err := file.open(ctx, filepath.Dir(path))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// defaultKubeconfig returns the path of the first kubeconfig file that exists, or "".
func defaultKubeconfig() string {
	paths := filepath.SplitList(os.Getenv("KUBECONFIG"))
	if home, err := os.UserHomeDir(); err == nil {
		paths = append(paths, filepath.Join(home, ".kube", "config"))
	}
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// ownCluster returns the cluster in which this program runs.
func ownCluster() (*cluster, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("no kubeconfig file found, and this process is not running in a pod: set kubeconfig in the query")
	}
	token, err := textfile.ReadToken(filepath.Join(serviceAccount, "token"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("this pod has no service account: set automountServiceAccountToken (%w)", err)
	}
	if err != nil {
		return nil, err
	}
	client, err := apiClient(&kubeCluster{AuthorityFile: filepath.Join(serviceAccount, "ca.crt")}, nil)
	if err != nil {
		return nil, err
	}
	return &cluster{server: "https://" + net.JoinHostPort(host, port), client: client, token: token}, nil
}

// open returns the cluster of the current context. Relative paths begin at dir.
func (k *kubeconfig) open(ctx context.Context, dir string) (*cluster, error) {
	server, user, err := k.current()
	if err != nil {
		return nil, err
	}
	for _, path := range []*string{&server.AuthorityFile, &user.TokenFile, &user.CertificateFile, &user.KeyFile} {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(dir, *path)
		}
	}
	if user.Exec != nil {
		if command := user.Exec.Command; filepath.Base(command) != command && !filepath.IsAbs(command) { // a bare name is found in PATH
			if user.Exec.Command, err = filepath.Abs(filepath.Join(dir, command)); err != nil {
				return nil, err
			}
		}
		if err := user.Exec.run(ctx, user); err != nil {
			return nil, err
		}
	}
	if user.Token == "" && user.TokenFile != "" {
		if user.Token, err = textfile.ReadToken(user.TokenFile); err != nil {
			return nil, err
		}
	}
	client, err := apiClient(server, user)
	if err != nil {
		return nil, err
	}
	return &cluster{server: strings.TrimSuffix(server.Server, "/"), client: client, token: user.Token, username: user.Username, password: user.Password}, nil
}

// current returns the cluster and the user of the current context.
func (k *kubeconfig) current() (*kubeCluster, *kubeUser, error) {
	for _, c := range k.Contexts {
		if c.Name != k.CurrentContext {
			continue
		}
		user := &kubeUser{}
		for i := range k.Users {
			if k.Users[i].Name == c.Context.User {
				user = &k.Users[i].User
			}
		}
		for i := range k.Clusters {
			if server := &k.Clusters[i].Cluster; k.Clusters[i].Name == c.Context.Cluster && server.Server != "" {
				return server, user, nil
			}
		}
		return nil, nil, fmt.Errorf("does not define a server for cluster %q, which the current context uses", c.Context.Cluster)
	}
	return nil, nil, fmt.Errorf("does not define the current context %q", k.CurrentContext)
}

// run has the program print credentials, and puts them into user.
func (e *kubeExec) run(ctx context.Context, user *kubeUser) error {
	cmd := exec.CommandContext(ctx, e.Command, e.Args...)
	cmd.Env = append(os.Environ(), `KUBERNETES_EXEC_INFO={"apiVersion":"`+e.APIVersion+`","kind":"ExecCredential","spec":{"interactive":false}}`)
	for _, v := range e.Env {
		cmd.Env = append(cmd.Env, v.Name+"="+v.Value)
	}
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("credential plugin %s failed: %w: %s", e.Command, err, fetch.Reason(stderr.Bytes()))
	}
	var printed struct {
		Status struct{ Token, ClientCertificateData, ClientKeyData string }
	}
	if err := json.Unmarshal(stdout.Bytes(), &printed); err != nil {
		return fmt.Errorf("credential plugin %s returned no credentials: %w", e.Command, err)
	}
	user.Token = printed.Status.Token
	user.CertificateData = base64.StdEncoding.EncodeToString([]byte(printed.Status.ClientCertificateData))
	user.KeyData = base64.StdEncoding.EncodeToString([]byte(printed.Status.ClientKeyData))
	return nil
}
