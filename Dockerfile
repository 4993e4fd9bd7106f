# Builds Drydock's image from source. The manual's commands expect its name to be drydock:VERSION.
ARG BUILDER=rust:1.100.1
FROM $BUILDER AS build
RUN command -v python3 || { apt-get update && apt-get install --yes --no-install-recommends python3; }
COPY . /source
# The profile `dist`, which releases use, takes longer and needs more memory.
ARG PROFILE=release
RUN /source/cli/package/make --profile "$PROFILE" --out /out image-files && rm -rf /source/target

# cli/package/make builds this stage alone, from a program that it has built outside.
FROM scratch
COPY --from=build /out/image-files /
LABEL org.opencontainers.image.title=Drydock org.opencontainers.image.licenses=Apache-2.0
# With these, the data of `up`, an agent and an edge is in the volume by default.
ENV XDG_DATA_HOME=/var/lib
WORKDIR /var/lib/drydock
VOLUME /var/lib/drydock
ENV DRYDOCK_IN_IMAGE=1
EXPOSE 4566 7700 7701
HEALTHCHECK --interval=3s --timeout=10s --start-period=5m --retries=5 CMD ["/usr/bin/drydock", "container-health"]
ENTRYPOINT ["/usr/bin/drydock"]
CMD ["up"]
