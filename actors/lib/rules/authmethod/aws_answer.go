package authmethod

import (
	"encoding/xml"
	"errors"
	"fmt"
	"strings"
)

// callerAnswer is the answer of STS to GetCallerIdentity.
type callerAnswer struct {
	XMLName xml.Name `xml:"GetCallerIdentityResponse"`
	Results []struct {
		ARN     string `xml:"Arn"`
		UserID  string `xml:"UserId"`
		Account string `xml:"Account"`
	} `xml:"GetCallerIdentityResult"`
}

// entityAnswer is the answer of IAM to GetRole or GetUser.
type entityAnswer struct {
	XMLName xml.Name
	Roles   []awsEntity `xml:"GetRoleResult>Role"`
	Users   []awsEntity `xml:"GetUserResult>User"`
}

type awsEntity struct {
	ARN    string `xml:"Arn"`
	Path   string `xml:"Path"`
	RoleID string `xml:"RoleId"`
	UserID string `xml:"UserId"`
	Tags   []struct {
		Key   string `xml:"Key"`
		Value string `xml:"Value"`
	} `xml:"Tags>member"`
}

// Identity returns the identity that the answers of AWS prove. entity is the answer to AWSLogin.Entity.
func (c *AWS) Identity(login *AWSLogin, caller, entity []byte) (*Identity, error) {
	var who callerAnswer
	if err := xml.Unmarshal(caller, &who); err != nil {
		return nil, fmt.Errorf("error parsing STS response: %w", err)
	}
	if n := len(who.Results); n != 1 {
		return nil, fmt.Errorf("received %d identities in STS response but expected 1", n)
	}
	is := who.Results[0]
	p, err := parsePrincipal(is.ARN)
	if err != nil {
		return nil, err
	}
	entityID, _, _ := strings.Cut(is.UserID, ":") // the name of the session of a role follows
	id := &Identity{Variables: map[string]string{"entity_name": p.name, "entity_id": entityID, "account_id": is.Account}}
	fields := awsFields{EntityName: &p.name, EntityID: &entityID, AccountID: &is.Account, EntityTags: map[string]string{}}
	arn := p.arn()
	if login.Entity != nil {
		e, err := readEntity(entity, login.kind)
		if err != nil {
			return nil, err
		}
		// Everybody may ask for any role. Only the first answer says who the client is.
		if entityID == "" || e.RoleID+e.UserID != entityID {
			return nil, errors.New("unique id mismatch in login token")
		}
		arn, fields.EntityPath, id.Variables["entity_path"] = e.ARN, &e.Path, e.Path
		c.addTags(e, fields.EntityTags, id.Variables)
	}
	if !c.trusts(arn) {
		return nil, fmt.Errorf("IAM principal %s is not trusted", arn)
	}
	id.Fields = fields
	return id, nil
}

// readEntity reads the answer about a role or a user.
func readEntity(text []byte, kind string) (*awsEntity, error) {
	var answer entityAnswer
	if err := xml.Unmarshal(text, &answer); err != nil {
		return nil, fmt.Errorf("error parsing IAM response: %w", err)
	}
	found := answer.Roles
	if kind == "User" {
		found = answer.Users
	}
	if answer.XMLName.Local != "Get"+kind+"Response" || len(found) != 1 {
		return nil, fmt.Errorf("received %d identities in Get%s response but expected 1", len(found), kind)
	}
	return &found[0], nil
}

// addTags adds the tags that binding rules may use. A tag that the role or the user lacks is missing.
func (c *AWS) addTags(e *awsEntity, fields, variables map[string]string) {
	for _, name := range c.IAMEntityTags {
		for _, tag := range e.Tags {
			if tag.Key == name {
				fields[name], variables["entity_tags."+name] = tag.Value, tag.Value
			}
		}
	}
}
