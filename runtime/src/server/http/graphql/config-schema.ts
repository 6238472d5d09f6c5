/** The GraphQL schema for config files and their history, the DDL schema, and events. */
export const configTypeDefs = /* GraphQL */ `
extend type Apicluster {
  "The application's config files, or those that are named. Values from Secrets are masked, except for admins."
  config(sections: [String!]): [ConfigSection]!
  "Validates a change on every instance without making it."
  validate_config(sections: [ConfigSectionInput]): ValidateConfigResult!
  "Tonearm only. Pass it as base to a mutation to detect a concurrent change."
  config_version: ConfigVersion
  "Tonearm only. The versions that are kept, newest first."
  config_history: [ConfigRevision!]!
  "Tonearm only. By default, the active version against the one before."
  config_diff(from: Int, to: Int): [ConfigFileDiff!]!
  "Tonearm only. The JSON Schema of each role's section."
  config_schemas: [ConfigSchema!]!
  schema: DDLSchema!
  "Tonearm only. The event timeline and audit log, newest first. A kind may be a category, such as leader."
  events(kinds: [String!], actor: String, since: String, before: String, limit: Int): EventPage!
}

extend type MutationApicluster {
  "Writes or removes the given files in one change, and returns those that exist afterwards."
  config(sections: [ConfigSectionInput], message: String, base: ConfigVersionInput): [ConfigSection]!
  "Tonearm only. Commits the files of an earlier version as a new one."
  config_rollback(version: Int!, message: String, base: ConfigVersionInput): [ConfigFileDiff!]!
  "Makes instances catch up with the config and apply their roles again."
  config_force_reapply(uuids: [String]): Boolean!
  "Replaces the DDL schema."
  schema(as_yaml: String!): DDLSchema!
  "Checks a DDL schema against every leader's data without applying it."
  check_schema(as_yaml: String!): DDLCheckResult!
}

"A file whose name ends in .yml is a YAML section; any other is text."
type ConfigSection {
  filename: String!
  content: String!
  "Tonearm only. Where the operator takes the file from; null if it can be edited."
  managed_by: String
}

input ConfigSectionInput {
  filename: String!
  "Null removes the file."
  content: String
}

type ValidateConfigResult {
  "Null if the change is valid."
  error: String
  "Tonearm only. The file or field that the error is about."
  field: String
  "Tonearm only. What a valid change would do."
  changes: [ConfigFileDiff!]
}

type ConfigVersion { version: Int!, checksum: String! }
input ConfigVersionInput { version: Int!, checksum: String! }

type ConfigRevision {
  version: Int!
  checksum: String!
  author: String!
  "ISO 8601."
  time: String!
  message: String!
  "Files that differ from the version before; null if that one is no longer kept."
  files: [String!]
}

type ConfigFileDiff {
  path: String!
  "added, changed or removed."
  change: String!
  "Unified diff."
  diff: String!
}

type ConfigSchema { role: String!, section: String!, schema: JSON! }

type DDLSchema { as_yaml: String! }
type DDLCheckResult {
  "Null if the schema can be applied."
  error: String
}

type EventPage {
  events: [Event!]!
  "Pass it as before to get the next page; null on the last one."
  next: String
}

type Event {
  id: String!
  "ISO 8601."
  time: String!
  "Such as leader.changed or admin.action."
  kind: String!
  "info or warning."
  level: String!
  actor: String!
  "Empty for an event of the whole cluster."
  instance: String!
  message: String!
  details: JSON!
}
`;
