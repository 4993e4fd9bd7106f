class Drydock < Formula
  desc "Open ECS and Fargate that checks and runs your stack without an AWS account"
  homepage "@REPOSITORY@"
  version "@VERSION@"
  license "Apache-2.0"

@DOWNLOADS@
  def install
    prefix.install "bin", "share"
  end

  test do
    (testpath/"queue.yaml").write "Resources: { Jobs: { Type: AWS::SQS::Queue, Properties: { DelaySeconds: 5000 } } }"
    assert_match "WOULD FAIL ON AWS", shell_output("#{bin}/drydock check -f queue.yaml", 4)
  end
end
