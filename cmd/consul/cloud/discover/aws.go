package discover

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"net/url"

	"github.com/actor-consul/consul/cmd/consul/cloud/aws"
	"github.com/actor-consul/consul/cmd/consul/cloud/fetch"
)

// ec2Version is the version of the API of EC2 that describeInstances speaks.
const ec2Version = "2016-11-15"

// instances is an answer of DescribeInstances, with the parts that are needed.
type instances struct {
	Instances []struct {
		PrivateIP  string `xml:"privateIpAddress"`
		PublicIP   string `xml:"ipAddress"`
		Interfaces []struct {
			IPv6 []string `xml:"ipv6AddressesSet>item>ipv6Address"`
		} `xml:"networkInterfaceSet>item"`
	} `xml:"reservationSet>item>instancesSet>item"`
	NextToken string `xml:"nextToken"`
}

// findInstances returns the addresses of the running instances with a tag.
func findInstances(ctx context.Context, args map[string]string) ([]string, error) {
	region, err := aws.Region(ctx, args["region"], "set region in the query")
	if err != nil {
		return nil, err
	}
	keys, err := aws.Given(ctx, region, args["access_key_id"], args["secret_access_key"], args["session_token"])
	if err != nil {
		return nil, err
	}
	var addrs []string
	for page := ""; ; {
		answer, err := describeInstances(ctx, args, region, keys, page)
		if err != nil {
			return nil, fmt.Errorf("cannot list the instances in %s: %w", region, err)
		}
		addrs = append(addrs, answer.addresses(args["addr_type"])...)
		if page = answer.NextToken; page == "" {
			return addrs, nil
		}
	}
}

// describeInstances asks for one page of the running instances with a tag.
func describeInstances(ctx context.Context, args map[string]string, region string, keys aws.Credentials, page string) (*instances, error) {
	form := url.Values{
		"Action": {"DescribeInstances"}, "Version": {ec2Version},
		"Filter.1.Name": {"tag:" + args["tag_key"]}, "Filter.1.Value.1": {args["tag_value"]},
		"Filter.2.Name": {"instance-state-name"}, "Filter.2.Value.1": {"running"},
	}
	if page != "" {
		form.Set("NextToken", page)
	}
	endpoint := cmp.Or(args["endpoint"], aws.Endpoint("ec2", region))
	req, err := aws.Request(ctx, endpoint, "ec2", region, keys, form, nil)
	if err != nil {
		return nil, err
	}
	text, err := fetch.Body(fetch.Client, req, maxAnswer)
	if err != nil {
		return nil, err
	}
	answer := &instances{}
	return answer, xml.Unmarshal(text, answer)
}

func (i *instances) addresses(kind string) (addrs []string) {
	for _, instance := range i.Instances {
		switch kind {
		case "public_v6":
			for _, card := range instance.Interfaces {
				addrs = append(addrs, card.IPv6...)
			}
		case "public_v4":
			addrs = append(addrs, instance.PublicIP)
		default:
			addrs = append(addrs, instance.PrivateIP)
		}
	}
	return withoutEmpty(addrs)
}

func withoutEmpty(texts []string) (all []string) {
	for _, text := range texts {
		if text != "" {
			all = append(all, text)
		}
	}
	return all
}
