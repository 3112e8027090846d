import NexaObjectStore
import Testing

@Suite struct S3ConfigurationTests {
    private typealias Source = FakeConfigurationSource
    private static let profiles: String = """
        [default]
        aws_access_key_id = default-id
        aws_secret_access_key = default-secret
        [other]
        aws_access_key_id = other-id
        aws_secret_access_key = other-secret
        """

    @Test(arguments: [
        ("s3://b1", "s3://b1", "https://b1.s3.us-east-1.amazonaws.com"),
        ("S3://b1//x/y/?region=cn-north-1", "s3://b1/x/y", "https://b1.s3.cn-north-1.amazonaws.com.cn"),
        ("s3://b.1/x", "s3://b.1/x", "https://s3.us-east-1.amazonaws.com/b.1"),
        ("s3://b1/?endpoint=http%3A%2F%2F[::1]:9000/", "s3://b1", "http://[::1]:9000/b1"),
        ("s3://b1/x?endpoint=https://host&addressing-style=virtual", "s3://b1/x", "https://b1.host"),
    ])
    func addressesTheBucket(url: String, location: String, bucketURL: String) throws {
        let configuration: S3Configuration = try Source().configuration(url)
        #expect(configuration.url.location == location)
        #expect(configuration.bucketURL == bucketURL)
    }

    @Test(arguments: [
        ("gs://b/x", "'gs'"), ("https://host/b", "?endpoint="), ("s3:/b", "s3://BUCKET"), ("s3://", "bucket name"),
        ("s3://id:hunter2@b/x", "no credentials"), ("s3://id:hunter2/x@b", "no credentials"), ("s3://b/../x", "'..'"),
        ("s3://b?secret=hunter2", "'secret'"), ("s3://b?hunter2", "NAME=VALUE"), ("s3://b?region=a&region=b", "twice"),
        ("s3://b?region=", "empty"), ("s3://b?region=%4", "escape"), ("s3://b?region=a:b", "region"),
        ("s3://b?endpoint=host:9000", "https://"), ("s3://b?endpoint=http://id:hunter2@host", "without credentials"),
        ("s3://b?conditional-writes=no", "true or false"), ("s3://b?profile=none", "'none' is not in /home/.aws/credentials"),
    ])
    func refusesAURLWithoutQuotingSecrets(url: String, cause: String) {
        let problem: String = Source().problem(url)
        #expect(problem.contains(cause) && !problem.contains("hunter2"), "\(problem)")
    }

    @Test func choosesCredentialsAsTheAWSCLIDoes() throws {
        func accessKey(_ variables: [String: String], _ url: String = "s3://b") throws -> String {
            try Source(variables: variables, credentials: Self.profiles).configuration(url).credentials.accessKey
        }
        #expect(try accessKey([:]) == "default-id")
        #expect(try accessKey(["AWS_PROFILE": "other"]) == "other-id")
        #expect(try accessKey(Source.keys.merging(["AWS_PROFILE": "other"]) { $1 }) == "env-id")
        #expect(try accessKey(Source.keys, "s3://b?profile=other") == "other-id")
    }

    @Test func prefersTheURLThenTheEnvironmentThenTheProfile() throws {
        var source = Source(config: "[default]\nregion = profile\nendpoint_url = http://profile")
        func chosen(_ url: String = "s3://b") throws -> [String] {
            [try source.configuration(url).region, try source.configuration(url).bucketURL]
        }
        #expect(try chosen() == ["profile", "http://profile/b"])
        source.config? += "\nservices = s\n[services s]\ns3 =\n  endpoint_url = http://service\nsqs =\n  endpoint_url = http://q"
        #expect(try chosen() == ["profile", "http://service/b"])
        source.variables.merge(["AWS_DEFAULT_REGION": "general", "AWS_ENDPOINT_URL": "http://general"]) { $1 }
        #expect(try chosen() == ["general", "http://general/b"])
        source.variables.merge(["AWS_REGION": "specific", "AWS_ENDPOINT_URL_S3": "http://specific"]) { $1 }
        #expect(try chosen() == ["specific", "http://specific/b"])
        #expect(try chosen("s3://b?region=url&endpoint=http://url") == ["url", "http://url/b"])
    }

    @Test func readsFilesAsEditorsSaveThem() throws {
        let source = Source(
            variables: ["AWS_PROFILE": "my db"],
            credentials:
                "\u{FEFF}# keys\r\n[ my db ] ; note\r\n  AWS_ACCESS_KEY_ID=id \r\n  aws_secret_access_key = a#b== # old\r\n",
            config: "[profile \"my db\"]\naws_access_key_id = loses\ns3 =\n  region = nested\nregion: eu-west-1\nmax_attempts = 3"
        )
        let configuration: S3Configuration = try source.configuration()
        #expect([configuration.credentials.accessKey, configuration.credentials.secretKey] == ["id", "a#b=="])
        #expect(configuration.region == "eu-west-1" && configuration.attemptCountMax == 3)
        #expect(!"\(configuration)".contains("a#b"))
    }

    @Test(arguments: ["credential_process", "role_arn", "sso_session", "sso_start_url"])
    func refusesOtherSourcesOfCredentialsByName(setting: String) {
        #expect(
            Source(variables: [:], credentials: Self.profiles, config: "[default]\n\(setting) = x").problem().contains(setting))
    }

    @Test func namesWhatIsMissingOrMalformed() {
        #expect(Source(variables: [:]).problem().contains("no S3 credentials"))
        #expect(Source(variables: ["AWS_ACCESS_KEY_ID": "id"]).problem() == "the environment has no AWS_SECRET_ACCESS_KEY")
        for (name, value) in [("AWS_SESSION_TOKEN", "a\r\nb: c"), ("AWS_MAX_ATTEMPTS", "0")] {
            #expect(Source(variables: Source.keys.merging([name: value]) { $1 }).problem().contains(name))
        }
        let problem: String = Source(credentials: "[default]\r\nhunter2").problem()
        #expect(problem.hasPrefix("line 2 of /home/.aws/credentials") && !problem.contains("hunter2"))
    }
}
